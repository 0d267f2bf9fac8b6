// The symbol of `await using`. Node.js before 18.18 lacks it, and later used this one.
"use strict";

/** @type {typeof Symbol.asyncDispose} */
const ASYNC_DISPOSE = Symbol.asyncDispose ?? Symbol.for("nodejs.asyncDispose");

module.exports = { ASYNC_DISPOSE };
