import { revalidatePath, revalidateTag } from "next/cache";

export async function POST(request) {
  const { tag, path, type } = await request.json();
  for (const each of [tag ?? []].flat()) revalidateTag(each, "max");
  if (path) revalidatePath(path, type);
  return new Response("revalidated");
}
