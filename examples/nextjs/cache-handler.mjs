// The file to name as `cacheHandler`. Next.js also bundles it for the Edge runtime, in which middleware
// runs and the client cannot. Code there uses the handler of the surrounding Node.js server instead.
export default process.env.NEXT_RUNTIME === "edge" ? undefined : (await import("./cluster-cache.mjs")).default;
