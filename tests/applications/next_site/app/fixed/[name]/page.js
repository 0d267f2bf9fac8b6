// A page that exists only for the names that the build knows.
export { default } from "../../tagged/[name]/page.js";

export const dynamicParams = false;
export const generateStaticParams = () => [{ name: "home" }];
