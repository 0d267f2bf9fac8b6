// A static page whose cached fetch has no tag.
import { describe, read } from "../../../database.js";

export const generateStaticParams = () => [];

export default async function Page({ params }) {
  const { name } = await params;
  return describe(await read(`${name}?plain`, { cache: "force-cache" }));
}
