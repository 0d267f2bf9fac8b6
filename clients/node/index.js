// The package's exports, which index.d.ts documents. ES modules can import them by name.
//
// The files in lib/ assign to `exports.NAME`, because TypeScript loses the type of a class in an object literal.
"use strict";

const { connect } = require("./lib/cluster.js");
const { BusyError, CserfError, TooLargeError, UnavailableError } = require("./lib/errors.js");
const { owner } = require("./lib/peers.js");

module.exports = { connect, owner, BusyError, CserfError, TooLargeError, UnavailableError };
