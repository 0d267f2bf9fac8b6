// A static page with a tagged fetch. "home" is rendered during the build.
import { describe, read } from "../../../database.js";

export const generateStaticParams = () => [{ name: "home" }];

export default async function Page({ params }) {
  const { name } = await params;
  return describe(await read(name, { cache: "force-cache", next: { tags: [name] } }));
}
