// A static route handler.
import { describe, read } from "../../../database.js";

export const dynamic = "force-static";

export async function GET(request, { params }) {
  const { name } = await params;
  return new Response(describe(await read(name, { cache: "force-cache", next: { tags: [name] } })));
}
