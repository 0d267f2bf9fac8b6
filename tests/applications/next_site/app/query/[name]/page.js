// A static page with a query in unstable_cache.
import { unstable_cache } from "next/cache";
import { describe, read } from "../../../database.js";

export const generateStaticParams = () => [];

export default async function Page({ params }) {
  const { name } = await params;
  return describe(await unstable_cache(read, [], { tags: [name] })(name));
}
