import type { Hono } from 'hono'
import type { WholeGrid } from './grid.ts'
import type { Audit, AuditTable } from '../audit/index.ts'
import type { Log, PeerId, ProtocolHost } from '../env/index.ts'
import type { Quotas } from '../quota/index.ts'
import type { Groups, RestoreProgress } from '../replica/index.ts'
import type { AccessTable, Policy, TokenScope } from '../vo/index.ts'
import type { Directory } from './directory.ts'
import type { Events } from './events.ts'
import type { Fetch } from './fetch.ts'
import type { Gpus } from './gpus.ts'
import type { JobNetwork } from './isolation.ts'
import type { Lending } from './lending.ts'
import type { DirectConnections } from './direct.ts'
import type { Links } from './links.ts'
import type { Maintenance } from './maintenance.ts'
import type { Management } from './management.ts'
import type { MachineReading } from './measurements.ts'
import type { Nodes } from './nodes.ts'
import type { RouteTable } from './routes.ts'
import type { Caller, JobCaller, Trust } from './trust.ts'
import type { CommandContext, CommandModule, ConsoleAction, MemberContext } from './command.ts'

/**
 * A plugin, exported by its package as `plugin`. Keep the import cheap: load the implementation and the commands on
 * demand.
 */
export interface Plugin {
  /** Lower-case letters, digits and hyphens. Also the route prefix (`/<name>`) and the data directory's name. */
  readonly name: string
  readonly version: string
  /** Required services. The plugins that provide them start first. */
  readonly needs: readonly string[]
  /** Optional services. The plugins that provide them, if any, start first. */
  readonly uses?: readonly string[]
  /** The services that this plugin offers once started. */
  readonly provides: readonly string[]
  /**
   * The keys that the plugin reads from `host.config`. If they are declared, any other key keeps the daemon from
   * starting. List `a.b` as well as `a` to check the keys of a nested map.
   */
  readonly settings?: readonly string[]
  readonly commands?: PluginCommands
  /** Describes a built-in plugin's data directory. */
  readonly data?: DataLayout
  /** The route, relative to a built-in plugin, that returns an `IsolationReport` and takes an `IsolationChange`. */
  readonly isolationRoute?: string
  /** The route, relative to a built-in plugin, that samples the running units of the node whose id is appended. */
  readonly unitsRoute?: string
  /** Loads a built-in plugin's actions, which the page calls as `POST /api/console/actions/<plugin>/<name>`. */
  consoleActions?(): Promise<Readonly<Record<string, ConsoleAction>>>
  /** Loads a built-in plugin's routes of the plain API, which are mounted at `/v1`. */
  plainRoutes?(): Promise<PlainRoutes>
  /** Loads the rules of a built-in plugin's routes without starting it, for a process that signs requests. */
  routeTable?(): Promise<RouteTable>
  /** Loads the attributes that name a built-in plugin's formats and limits. The node announces them even if it fails. */
  formats?(settings?: Readonly<Record<string, unknown>>): Promise<Readonly<Record<string, number>>>
  /** Starts the plugin. If this rejects, its protocols are unmounted and the daemon continues without it. */
  start(host: Host): Promise<RunningPlugin>
}

/** What backups, resets and the daemon's start need to know about a plugin's files. Paths are relative to its directory. */
export interface DataLayout {
  /** Returns whether backups leave out the entry `name`, which is at `path`. It may throw `ENOENT` to the same effect. */
  isSkipped?(name: string, path: string): boolean
  /** Trees that jobs have filled. A backup follows no links in them, and takes no file for a database. */
  readonly foreign?: readonly string[]
  /** LevelDB databases that refer to other files or to replica groups, and so are copied first. */
  readonly databases?: readonly string[]
  /** File data, which `backup --skip-files` leaves out. Its LevelDB `index` refers to the files in `packs`. */
  readonly store?: { readonly path: string; readonly index: string; readonly packs: string }
  /** Lists the directories with file data outside the plugin's own. A backup leaves them out, and says so. */
  listExternal?(dataDir: string): Promise<readonly string[]>
  /** Top-level files with the owner's limits, which outlast the node's identity. */
  readonly ownerSettings?: readonly string[]
  /** Where the daemon stores the `ManagedConfiguration`, which it needs before any plugin starts. */
  readonly managedConfiguration?: string
}

export interface PluginCommands {
  /** The plugin's command names, each with a one-line summary for `roost help`. */
  readonly words: Readonly<Record<string, string>>
  load(): Promise<CommandModule>
  /** Returns the checks that use outside systems. Only `roost doctor` asks for them, whereas the console polls the others. */
  trials?(context: CommandContext): Promise<readonly PluginCheck[]>
  /** Returns a fuller detail for a failed check of `roost doctor`, with what only the user may see. */
  explainCheck?(context: CommandContext, check: PluginCheck): Promise<string | undefined>
}

export interface RunningPlugin {
  /** An implementation for each name in `provides`. */
  readonly services?: Readonly<Record<string, unknown>>
  readonly routes?: Routes
  /** Returns additional health checks for `roost doctor`. */
  checks?(): readonly PluginCheck[]
  /** Returns warnings for `roost status`. Other members can read them. */
  warnings?(): readonly string[]
  /** Returns the health checks that need to ask other nodes. It should take at most a few seconds. */
  gridChecks?(): Promise<readonly PluginCheck[]>
  /** Tests the connections that the plugin opens by itself, for `roost node net check`. */
  checkNetwork?(): Promise<readonly PluginCheck[]>
  /** Stops accepting new work before shutdown. Work in progress has a few seconds until `stop` is called. */
  drain?(): void
  /** Stops the plugin and resolves when all acknowledged data is on disk. Called once, in reverse start order. */
  stop(): Promise<void>
}

export interface PluginCheck {
  /** The subject of the check, in one or two words. */
  readonly name: string
  readonly state: 'ok' | 'warning' | 'failed'
  readonly detail: string
  /** How to fix the problem. */
  readonly hint?: string | undefined
}

/** Per-request values available to a route handler, such as `context.env.caller`. */
export interface RouteBindings {
  Bindings: {
    readonly caller: Caller
    /**
     * A cheaper way to read a large request body that arrived over a connection. Each chunk is valid only until the
     * next is requested. Similarly, `Disposable` response chunks may be disposed of once sent.
     */
    readonly chunks?: AsyncIterable<Uint8Array> | undefined
  }
}

/** Per-request values available to a route of the plain API. */
export interface PlainBindings {
  Bindings: {
    /** Calls the daemon and signs as the caller's member. */
    readonly client: MemberContext
    /** The limits of a request that came with a scoped API token. */
    readonly scopes?: readonly TokenScope[] | undefined
    /**
     * Present inside the daemon, where a route must not touch the user's files. Posts `body` to the same route in a
     * separate process, and returns its JSON reply.
     */
    readonly offload?: ((body: object) => Promise<object>) | undefined
  }
}

/** Routes that act as a client of the daemon, for programs that cannot sign requests. */
export interface PlainRoutes extends Pick<Routes, 'describe'> {
  readonly app: Hono<PlainBindings>
  /** The scope that an API token needs, by method and Hono path, such as `GET /jobs/:id`. Default: `admin`. */
  readonly scopes?: Readonly<Record<string, TokenScope>>
  /** The plugin's actions whose signatures nodes accept more than once. */
  readonly reusableActions?: readonly string[]
}

/** HTTP routes, relative to the plugin's mount point, and their OpenAPI 3.1 description. */
export interface Routes {
  readonly app: Hono<RouteBindings>
  /** Exceptions to how requests are recorded in the audit log. */
  readonly audit?: AuditTable
  /**
   * Access rules by route. A route that the table omits is denied. Without a table, all routes are open to the
   * daemon's user and to other nodes, and closed to guests and jobs.
   */
  readonly access?: AccessTable
  /**
   * Returns whether a route streams its body and so has no size limit. `path` is relative to the plugin. By default no
   * route does.
   */
  isStream?(method: string, path: string): boolean
  /** Generates the `paths` and `components.schemas` of an OpenAPI document. */
  describe(): { readonly paths: Readonly<Record<string, unknown>>; readonly schemas: Readonly<Record<string, unknown>> }
}

/**
 * The daemon's interface to a plugin. Everything mounted through it stops with the plugin. An exception in a handler is
 * logged and reported as this plugin's error.
 */
export interface Host extends ProtocolHost {
  /** The plugin's private data directory, already created. */
  readonly dataDir: string
  /** Present on a node that was restored from a backup. Work that its data shows as pending may have been done. */
  readonly restored?: RestoreProgress | undefined
  /** Whether this node's id was created at this start, so that no other node can remember work or data on it. */
  readonly isFirstStart?: boolean | undefined
  /** The network for other members' jobs, if the command that started the daemon chose one. */
  readonly chosenNetwork?: JobNetwork | undefined
  /** The directories with the keys and data of the daemon and its user, which jobs must not see. */
  readonly privateDirs?: readonly string[]
  /** Resolves to undefined unless this daemon is one of a user's contexts. */
  readonly siblings?: () => Promise<Siblings | undefined>
  /** The settings under `plugins.<name>` or under the package's name. Default: `{}`. */
  readonly config: Readonly<Record<string, unknown>>
  readonly log: Log
  /** Whether this machine is a client. It is then not in `nodes.list()`, hosts no replicas and serves no peers. */
  readonly isClient?: boolean
  /** Returns whether `roost dev partition` has cut off a peer. Only plugins with their own sockets need to check. */
  isBlocked?(peer: PeerId): boolean
  /** On a client, returns the node that acts for it. Throws `PEER_UNREACHABLE` while the client is offline. */
  readonly gateway?: () => Promise<PeerId>
  readonly nodes: Nodes
  readonly grid: WholeGrid
  /** This node's network links. Absent on hosts that do not measure them. */
  readonly links?: Links
  readonly directory: Directory
  readonly groups: Groups
  readonly events: Events
  readonly trust: Trust
  /** Opens the keys of the daemon's user, for a plugin that has authenticated that user on a listener of its own. */
  readonly user?: (() => Promise<Pick<CommandContext, 'sign' | 'keys'>>) | undefined
  /** Returns whether the daemon is open to guests, for a plugin that serves them on a listener of its own. */
  readonly admitsGuests?: (() => boolean) | undefined
  /** This node's audit log. Absent on hosts that keep none. */
  readonly audit?: Audit
  readonly policy: Policy
  /** The quotas of members and groups. Absent on hosts that do not enforce them. */
  readonly quotas?: Quotas
  /** The periods in which this machine accepts no work. */
  readonly maintenance: Maintenance
  /** What a fleet profile can change in the daemon. Absent on a client. */
  readonly management?: Management | undefined
  /** What the machine's owner lends. Absent on hosts without an offer. */
  readonly lending?: Lending
  /** This machine's GPUs. Absent on hosts that do not detect them. */
  readonly gpus?: Gpus
  /** Keeps an installed program out of `Software` until the daemon stops. Absent on hosts that list no software. */
  readonly withholdSoftware?: ((name: string) => void) | undefined
  /** Measures this machine. Absent on hosts that cannot. */
  readonly measure?: () => MachineReading
  /**
   * Returns an HTTP client for a node's routes: over libp2p, or in process for this node. The URL's host is ignored.
   * The remote side sees this node as the caller. A large body moves to a direct connection by itself.
   */
  peerFetch(peer: PeerId): Fetch
  /** Connections for a bulk protocol of the plugin's own. Absent on hosts without sockets. */
  readonly direct?: DirectConnections
  /** Returns 32 bytes that only this node and `peer` can derive from their identities. The peer need not be up. */
  secretWith(peer: PeerId): Uint8Array
  readonly peerPort?: PeerPort
  /**
   * Serves the routes that jobs may use on a Unix socket for one unit, replacing any file at `path`. The path must be
   * at most 103 bytes long and in a directory private to this user. Applications that the unit published before a
   * daemon restart are published again. If the unit has a network of its own, tunnels reach them through `connect`.
   * `answer` sees each request first, and must limit the size of its body.
   */
  serveJob(path: string, job: JobCaller, connect?: ConnectInUnit, answer?: AnswerJob): Promise<JobSocket>
  /** Returns a service listed in `needs` or `uses`. An optional service without a provider is undefined. */
  service<T>(name: string): T
  /** Counters and gauges of this plugin on `/metrics`, under `roost_<plugin>_`. */
  readonly metrics: Metrics
}

/** Opens a TCP connection inside a unit's network. Rejects if nothing listens there. */
export type ConnectInUnit = (
  host: string,
  port: number,
) => Promise<{ readonly readable: ReadableStream<Uint8Array>; readonly writable: WritableStream<Uint8Array> }>

/** Answers a request on a unit's socket, or returns undefined to leave it to the daemon's routes. */
export type AnswerJob = (request: Request) => Promise<Response | undefined>

export interface JobSocket {
  /** Calls the API as the unit would. */
  readonly call?: Fetch | undefined
  /** Removes the socket and withdraws the unit's applications. Call it when the unit has ended. */
  end(): Promise<void>
}

export interface Metrics {
  counter(name: string, help: string): { add(count?: number): void }
  /** Registers a gauge. `read` is called on each request to `/metrics`. */
  gauge(name: string, help: string, read: () => number): void
}

/** The TCP port on which the daemon listens for other nodes. */
export interface PeerPort {
  /** Returns the bound addresses, which may be wildcards. A client has none. */
  endpoints(): readonly { readonly host: string; readonly port: number }[]
  /**
   * Passes `accept` each `net.Socket` that starts with a TLS handshake. These have not passed admission, so the plugin
   * must authenticate and limit them. Throws if another plugin serves them. Returns a function that stops it.
   */
  serveTls(accept: (socket: object) => void): () => void
}

/** What the daemons of one user's contexts share on a machine. */
export interface Siblings {
  /** A machine-local path below a world-writable directory. It may not exist, so create it and check its owner. */
  readonly directory: string
  /** Whether this is the first context, which may be the only one. */
  readonly isFirst: boolean
}
