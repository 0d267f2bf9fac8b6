// A page that is rendered for each request, with a tagged fetch.
import { connection } from "next/server";
import { read } from "../../../database.js";

export default async function Page({ params }) {
  await connection();
  const { name } = await params;
  return `[[${await read(`${name}?dynamic`, { cache: "force-cache", next: { tags: [name] } })}]]`;
}
