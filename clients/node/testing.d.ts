// A cluster of several members in memory, for an application's tests. All durations are in milliseconds.

import type { Cluster, Logger } from "./index.js";

export interface MemberOptions {
  tags?: Record<string, string> | undefined;
  /** The port of each of the member's services, which are all healthy. */
  services?: Record<string, number> | undefined;
  logger?: Logger | undefined;
}

/**
 * It has the agent's default size limits, and no latency, partitions or health checks. An invalidation has
 * reached every cache when invalidate() returns.
 */
export class MemoryCluster {
  /**
   * Resolves to what connect() would on the member `name`. The first call for a name starts that member.
   * Each further call stands for another of its processes.
   */
  connect(name: string, options?: MemberOptions): Promise<Cluster>;
  /** Waits until the job runs, and resolves to the name of its member. Rejects after `timeout`, or ten seconds. */
  runner(job: string, timeout?: number): Promise<string>;
  /**
   * Shuts a member's agent down. Its jobs move once their work has returned, and its processes then have no
   * agent. Rejects if that takes more than `timeout`, or ten seconds.
   */
  stop(name: string, timeout?: number): Promise<void>;
  /**
   * Kills a member's agent, and leaves its processes running. Their work is told to stop. Each job moves once
   * its work has returned, or else 1.5 seconds after its stop timeout, and then runs twice. Rejects if that
   * takes more than `timeout`, or ten seconds.
   */
  crash(name: string, timeout?: number): Promise<void>;
  /** Closes all that connect() has returned. */
  close(): Promise<void>;
  /** Calls close(), for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}
