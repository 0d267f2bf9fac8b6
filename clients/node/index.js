// The package's exports, which index.d.ts documents. ES modules can import them by name.
"use strict";

const { connect } = require("./lib/cluster.js");
const { BusyError, CserfError, TooLargeError, UnavailableError } = require("./lib/errors.js");
const { owner } = require("./lib/peers.js");

module.exports = { connect, owner, BusyError, CserfError, TooLargeError, UnavailableError };
