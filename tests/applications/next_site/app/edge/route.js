export { POST } from "../revalidate/route.js";

export const runtime = "edge";
