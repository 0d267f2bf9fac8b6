// Most sites have a middleware, which runs in the Edge runtime, where the client cannot.
export function middleware() {}
