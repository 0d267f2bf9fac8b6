// Finds the agent if no address is given, by the same rule as the serf command.
//
// The default port comes first, and then the socket of the installed agent. After `serf setup`, that
// agent has left the port, and any local user can take it. A token or a job must not end up there.
"use strict";

const fs = require("node:fs");

const DEFAULT_ADDRESS = "127.0.0.1:7373";
const STATE_DIRECTORY = "/var/lib/serf";
const SOCKET = `${STATE_DIRECTORY}/rpc.sock`;
const RUNTIME_SOCKET = "/run/cserf/rpc.sock"; // where the agent listens while its disk is full
const CLUSTER_FILE = "/etc/serf/cluster.json";
const SETUP_COPY = `/var/lib/serf-setup${CLUSTER_FILE}`;
const TABLES = "/proc/self/net"; // Without them, the port may well have a listener.

// Rows of the kernel's table. The listener has any address or 127.0.0.1 in either byte order, and port 7373.
const DEFAULT_LISTENER = /^ *\d+: (?:0+|\w*0100007F|\w*7F000001):1CCD \S+ 0A \S+ \S+ \S+ +(\d+) /gm;
const CONNECTION = /^ *\d+: \S+ \S+ (?!0A)\w\w /m;

/** On a terminal, Deno stops the application to ask for a permission that it lacks. A socket takes both of these. */
function mayUseFiles() {
  const permissions = Reflect.get(globalThis, "Deno")?.permissions;
  return !permissions || ["read", "write"].every((name) => permissions.querySync({ name }).state === "granted");
}

/**
 * Returns undefined if `read` fails, as it does without the file or the permission.
 * @template T
 * @param {() => T} read
 */
function attempt(read) {
  try {
    return mayUseFiles() ? read() : undefined;
  } catch {
    return undefined;
  }
}

/** @param {string} path */
function exists(path) {
  return Boolean(attempt(() => fs.statSync(path)));
}

function isSetUp() {
  return exists(SETUP_COPY) || Boolean(attempt(() => fs.readFileSync(CLUSTER_FILE).includes(`"unix:${SOCKET}"`)));
}

/**
 * Reads a table of sockets up to its first connection. The kernel lists listeners before those.
 * @param {string} path
 */
function readListeners(path) {
  const descriptor = fs.openSync(path, "r");
  const chunk = Buffer.alloc(4096);
  let text = "";
  try {
    while (!CONNECTION.test(text)) {
      const size = fs.readSync(descriptor, chunk);
      if (size === 0) break;
      text += chunk.toString("latin1", 0, size);
    }
    return text;
  } finally {
    fs.closeSync(descriptor);
  }
}

/** Returns the users who listen on the default port. */
function portOwners() {
  const tables = ["tcp", "tcp6"].map((table) => attempt(() => readListeners(`${TABLES}/${table}`)) ?? "");
  return [...tables.join("\n").matchAll(DEFAULT_LISTENER)].map(([, user]) => Number(user));
}

/** The result can change, because the agent may start, or be set up, after the application. */
function defaultAddress() {
  const agentUser = attempt(() => fs.statSync(`${STATE_DIRECTORY}/.`).uid);
  if (agentUser === undefined) return DEFAULT_ADDRESS;
  const path = [SOCKET, RUNTIME_SOCKET].find(exists);
  if (!isSetUp()) return !path || !exists(`${TABLES}/tcp`) || portOwners().length > 0 ? DEFAULT_ADDRESS : `unix:${path}`;
  const owners = portOwners();
  const usesPort = owners.length > 0 && owners.every((user) => user === agentUser || user === process.geteuid?.());
  return usesPort ? DEFAULT_ADDRESS : `unix:${path ?? SOCKET}`;
}

/** The agent knows only the names in /etc/passwd, and any other user by its ID. */
function ownUser() {
  const id = String(attempt(() => process.geteuid?.()) ?? "USER");
  const users = attempt(() => fs.readFileSync("/etc/passwd", "utf8"))?.split("\n").map((line) => line.split(":"));
  return users?.find((fields) => fields[2] === id)?.[0] ?? id;
}

function accessFix() {
  return `run "sudo serf setup access ${ownUser()}"`;
}

/**
 * Says what to do about a failure to connect.
 * @param {{ code?: string, address?: string, port?: number }} error
 */
function connectionFix({ code, address, port }) {
  if (code === "EACCES" && !port) {
    return `${accessFix()}, or without serf setup, add "application:${ownUser()}" to the agent's setting rpc_users`;
  }
  const fix = "start it, or check SERF_RPC_ADDR";
  if (`${address}:${port}` === DEFAULT_ADDRESS && exists(STATE_DIRECTORY) && !exists(`${STATE_DIRECTORY}/.`)) {
    return `${fix}; after serf setup, it listens on ${SOCKET}, which this user may not open: ${accessFix()}`;
  }
  return fix;
}

exports.connectionFix = connectionFix;
exports.defaultAddress = defaultAddress;
