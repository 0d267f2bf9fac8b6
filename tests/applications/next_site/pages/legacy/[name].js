// A page of the Pages Router, which expires after a second.
import { describe, read } from "../../database.js";

export const getStaticPaths = () => ({ paths: [{ params: { name: "home" } }], fallback: false });
export const getStaticProps = async ({ params }) => ({ props: { text: describe(await read(params.name)) }, revalidate: 1 });

export default function Page({ text }) {
  return text;
}
