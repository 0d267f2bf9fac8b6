// The agent's responses (docs/protocol/agent.md), as far as the web UI reads them.

type Level = "healthy" | "unknown" | "warning" | "urgent";
type Content = string | Node;

interface Finding {
  kind: string; urgent: boolean; since: string | null; what: string; remedy: string;
  members: string[]; count: number; service?: string; reason?: string; last?: string;
}

interface Service {
  name: string; level: Level; state: string; instances: number; healthy: number; detail: string;
  version_detail?: string; mixed_versions?: boolean; outdated_detail?: string; fallback_detail?: string;
  catch_up_warning?: string; deploys?: {version: string; member: string}[];
}

interface CronRun { member: string; started: string; summary: string }
interface CronJob { name: string; selection: string; state: string; level: Level; summary: string; last_run: CronRun | null; current_run: CronRun | null }

interface StatusReport {
  name: string; time: string; since: string; revision: number; members_revision: number;
  level: Level; alone?: boolean; summary: string; findings: Finding[]; services: Service[];
  jobs: {name: string; hash?: string; level: Level; summary: string; detail: string}[];
  cron_jobs?: CronJob[];
  expiring_certificates?: {file: string; expires: string}[];
}

interface Reason { member: string; service?: string; state: "failing" | "maintenance"; since: string; reason?: string }
interface Entry { time: string; event: string; name: string; detail?: string; text?: string; urgent?: boolean; began?: string }
interface Place { name: string; vector: number[]; height: number; adjustment: number }

interface ListedMember {
  name: string; addr: string; status: string; tags: Record<string, string>; since: string | null; failures: number;
  healthy?: boolean; unreachable?: boolean; services?: Record<string, {port: number; state: string}>;
}

// A service or a job of one member. Its state is the name of a mark.
interface Duty { name: string; state: string; text: string; port?: number }

// `plainTags` are those that do not stand for a service or a job, and are not the agent's bookkeeping.
interface Member extends Omit<ListedMember, "services"> { state: string; services: Duty[]; jobs: Duty[]; plainTags: [string, string][] }

// A tag that divides the members, and the members with each of its values.
type Division = [string, Map<string, Member[]>];

// A member's position on the map, in pixels.
interface Dot { member: Member; x: number; y: number }
