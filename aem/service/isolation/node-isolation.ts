import { join, resolve } from 'node:path'
import type { StateFile } from '../../../lib/common/disk/index.ts'
import { isLocalEndpoint, localScopeOf } from '../../../lib/http/index.ts'
import type {
  Host,
  IsolationChange,
  IsolationReport,
  ManagedPackages,
  PluginCheck,
} from '../../../overlay/contract/index.ts'
import { Mutex, RoostError, type Attributes } from '../../../overlay/index.ts'
import {
  guardProblem,
  type HostCapabilities,
  type KerberosSettings,
  type OwnerRules,
  type Relay,
  type SharedMount,
  type UnitUser,
  type UserIds,
} from '../../execution/index.ts'
import {
  JOB_NETWORK_ATTRIBUTE,
  NETWORK_ONLY_FOR_ATTRIBUTE,
  OWNER_ONLY_ATTRIBUTE,
  type UnitGpu,
  type UnitOrder,
  principalOf,
} from '../../protocol/index.ts'
import { lookUpAccount } from './accounts.ts'
import { JobProxy } from './job-proxy.ts'
import { keytabDirectoriesOf, keytabProblem, readKerberosSettings } from './keytabs.ts'
import { ACCOUNTS_COUNT_MAX, SHARES_COUNT_MAX } from './schemas.ts'
import {
  configuredSettings,
  mergedEntries,
  NO_SETTINGS,
  settingsFile,
  userPoolOf,
  type IsolationSettings,
} from './settings.ts'
import { findPrivatePaths, mountsOf, resolveShares, type PrivatePaths, type SharedPath } from './shared-paths.ts'
import { summarise, type IsolationFacts } from './summary.ts'

type IsolationHost = Pick<
  Host,
  'self' | 'dataDir' | 'privateDirs' | 'config' | 'log' | 'isClient' | 'management' | 'chosenNetwork'
> & {
  readonly trust: Pick<Host['trust'], 'user' | 'members'>
  readonly nodes?: Pick<Host['nodes'], 'get'>
}

interface Options {
  /** Default: whether this process runs as root. */
  readonly isRoot?: boolean
  /** Returns the GPUs that the node lends. */
  readonly gpus?: () => readonly UnitGpu[]
}

const GROUP_PREFIX = 'group:'

/**
 * Holds the owner's rules for other members' jobs. Commands override the configuration file and are stored. A change
 * applies to the units that start afterwards.
 */
export class NodeIsolation implements OwnerRules {
  readonly kerberos: KerberosSettings | undefined
  /** The directories that isolated units never see. */
  readonly privatePaths: readonly string[]
  readonly #host: IsolationHost
  readonly #options: Required<Options>
  readonly #file: StateFile<IsolationSettings>
  readonly #configured: IsolationSettings
  readonly #pool: UserIds
  readonly #private: PrivatePaths
  readonly #changing = new Mutex()
  /** Each mapped account, or the reason why it cannot be used. */
  readonly #users = new Map<string, UnitUser | string>()
  #changed = NO_SETTINGS
  #proxy: JobProxy | undefined
  #found: HostCapabilities = {}
  #hostProblem: string | undefined

  private constructor(host: IsolationHost, options: Options) {
    this.#host = host
    this.#options = { isRoot: process.getuid?.() === 0, gpus: () => [], ...options }
    this.#file = settingsFile(join(host.dataDir, 'isolation.json'))
    this.#configured = configuredSettings(host.config)
    this.#pool = userPoolOf(host.config)
    this.kerberos = readKerberosSettings(host.config)
    const keytabs = [...(this.kerberos?.members.values() ?? [])].map(({ keytab }) => keytab)
    this.#private = { ...findPrivatePaths(host.privateDirs ?? [host.dataDir]), keytabs }
    this.privatePaths = [...this.#private.keys, ...this.#private.homes, ...keytabDirectoriesOf(keytabs)]
  }

  static async open(host: IsolationHost, options: Options = {}): Promise<NodeIsolation> {
    const isolation = new NodeIsolation(host, options)
    await isolation.#use(isolation.#file.read() ?? NO_SETTINGS)
    if (host.chosenNetwork) await isolation.change({ type: 'set', enabled: true, network: host.chosenNetwork })
    return isolation
  }

  /** Returns why a member's jobs must not get tickets from a keytab, if that is so. */
  keytabProblem(member: string, keytab: string): string | undefined {
    if (member !== this.#host.trust.user && (!this.confinesOthers || this.#problem))
      return "it does not isolate other members' jobs, which could then read the keytab"
    return keytabProblem(keytab, this.privatePaths)
  }

  /** Whether other members' units are kept from the files of the daemon's user. */
  get confinesOthers(): boolean {
    return this.#mode === 'on'
  }

  /** Records what the back end can do, and returns its capabilities under these rules. */
  applyTo(found: HostCapabilities): HostCapabilities {
    this.#found = found
    this.#hostProblem = found.isolator ? guardProblem() : (found.isolationProblem ?? 'it has no isolator')
    for (const { detail, hint } of this.checks())
      if (hint && this.#mode !== 'off') this.#host.log.warn({ hint }, detail)
    const users = (): HostCapabilities['users'] =>
      this.#options.isRoot && this.confinesOthers ? { self: this.#host.trust.user, ids: this.#pool } : undefined
    return {
      ...found,
      rules: this,
      get users() {
        return users()
      },
    }
  }

  attributes(): Attributes {
    const owner = this.#host.trust.user ?? 'nobody'
    return {
      [JOB_NETWORK_ATTRIBUTE]: this.#network,
      ...(this.#isOffline && { [NETWORK_ONLY_FOR_ATTRIBUTE]: owner }),
      ...(this.#problem && { [OWNER_ONLY_ATTRIBUTE]: owner }),
    }
  }

  isolates(member: string): boolean {
    return this.#mode === 'on' && member !== this.#host.trust.user
  }

  refusalFor(member: string): string | undefined {
    if (member === this.#host.trust.user) return undefined
    if (this.#problem) return this.#summary().detail
    const user = this.#mappedUser(member)
    return typeof user === 'string' ? `this node cannot use the member's local account: ${user}` : undefined
  }

  networkOf(order: UnitOrder): Relay | 'host' | 'none' {
    const network = this.#network
    if (network === 'host') return network
    if (this.#isOffline) return 'none'
    const proxies = this.#proxy?.endpoints ?? []
    return {
      member: principalOf(order),
      node: this.#host.self,
      machine: this.#host.nodes?.get(this.#host.self)?.name,
      peers: order.peers,
      ports: this.#ports(),
      allowed: this.#addresses(),
      ...(network !== 'private' && { scope: network }),
      ...(proxies.length > 0 && { proxies }),
    }
  }

  /** Returns the network of a member's units. */
  networkFor(member: string): IsolationFacts['network'] {
    return this.isolates(member) ? this.#network : 'host'
  }

  allowedPrivate(): readonly string[] | undefined {
    return this.#network === 'internet' || this.#network === 'none' ? this.#addresses() : undefined
  }

  proxyVariables(): Readonly<Record<string, string>> | undefined {
    return this.#proxy?.variables
  }

  /** Looks up the proxy's addresses again, for the units that start afterwards. */
  async resolveProxy(): Promise<void> {
    await this.#proxy?.resolve()
  }

  nameOf(member: string): string | undefined {
    return this.#host.trust.members?.get(member)?.name
  }

  accountOf(member: string): UnitUser | undefined {
    const user = this.#mappedUser(member)
    return typeof user === 'string' ? undefined : user
  }

  unallocatedGpusOf({ seesGpus, devices, isolate, container }: UnitOrder): readonly UnitGpu[] {
    // A root daemon, and isolation on request, have always hidden them.
    return seesGpus && !(devices ?? isolate ?? container) && !this.#options.isRoot ? this.#options.gpus() : []
  }

  mounts(): readonly SharedMount[] {
    const directory = this.packages()?.directory
    return mountsOf(this.#shares({ ...(directory && { [directory]: 'read' as const }), ...this.#changed.paths }))
  }

  packages(): ManagedPackages | undefined {
    return this.#host.management?.current().packages
  }

  report(): IsolationReport {
    const accounts = this.#accounts().map(([member, account]) => {
      const user = this.#userNamed(account)
      const name = this.#host.trust.members?.get(member)?.name ?? member
      return { member, name, account, ...(typeof user === 'string' && { problem: user }) }
    })
    const paths = this.#shares().map(({ source: _source, ...share }) => share)
    const shared = { paths, ports: this.#ports(), addresses: this.#addresses() }
    const proxy = this.#proxy?.report
    return { ...this.#summary(), network: this.#network, ...shared, ...(proxy && { proxy }), accounts }
  }

  /** Returns the checks for `roost doctor`. */
  checks(): PluginCheck[] {
    if (this.#host.isClient) return []
    const { detail, hint, paths, accounts, proxy } = this.report()
    const problems = [
      ...(this.#isOffline && this.#sharesNetwork
        ? [`jobs cannot reach shared ports: ${this.#found.relayProblem}`]
        : []),
      ...(proxy?.problem ? [`jobs get no proxy: ${proxy.problem}`] : []),
      ...paths.flatMap(({ path, problem }) => (problem ? `${path} is not shared: ${problem}` : [])),
      ...accounts.flatMap(({ name, problem }) => (problem ? `the jobs of ${name} are refused: ${problem}` : [])),
    ]
    return [{ detail, hint }, ...problems.map((text) => ({ detail: text, hint: 'see `roost node isolation`' }))].map(
      (check) => ({ name: 'job rights', state: check.hint === undefined ? 'ok' : 'warning', ...check }),
    )
  }

  /** Stores a change. Throws `USAGE` and changes nothing if it could not take effect. */
  change(change: IsolationChange): Promise<IsolationReport> {
    return this.#changing.run(async () => {
      const settings = {
        ...(change.type === 'reset' ? NO_SETTINGS : this.#changed),
        ...(await this.#fieldsFor(change)),
      }
      await this.#file.write(settings)
      await this.#use(settings)
      return this.report()
    })
  }

  async #fieldsFor(change: IsolationChange): Promise<Partial<IsolationSettings>> {
    switch (change.type) {
      case 'reset':
        return {}
      case 'set':
        if (change.network && !(change.enabled ?? this.#mode === 'on'))
          throw new RoostError('USAGE', 'the network setting applies only while isolation is on', {
            hint: `run \`roost node isolation on --network ${change.network}\``,
          })
        if (change.proxy) await this.#requireUsable(new JobProxy(change.proxy, process.env))
        return {
          enabled: change.enabled ?? this.#changed.enabled,
          network: change.network ?? this.#changed.network,
          proxy: change.proxy ?? this.#changed.proxy,
        }
      case 'port':
        if (change.isShared) this.#requireRelay(`localhost:${change.port}`)
        return { ports: this.#withEntry('ports', String(change.port), change.isShared || null) }
      case 'address':
        if (change.isShared) this.#requireShareable(change.address)
        return { addresses: this.#withEntry('addresses', change.address, change.isShared || null) }
      case 'path':
        return { paths: this.#withPath(resolve(change.path), change.access) }
      case 'account':
        return { accounts: await this.#withAccount(change.member, change.account) }
    }
  }

  async #requireUsable(proxy: JobProxy): Promise<void> {
    const unresolved = ({ message }: Error): string => `its name does not resolve (${message})`
    const problem = proxy.report.problem ?? (await proxy.resolve().then(() => undefined, unresolved))
    if (problem !== undefined)
      throw new RoostError('USAGE', `cannot pass the proxy on to jobs: ${problem}`, {
        hint: 'name a proxy that needs no login, as in `roost node isolation --proxy http://localhost:3128`',
      })
    this.#requireRelay('the proxy')
  }

  #requireShareable(range: string): void {
    this.#requireRelay(range)
    const address = range.replace(/^\[|\].*|\/.*/g, '').replace(/^([^:]*):\d+$/, '$1')
    if (localScopeOf(address) !== undefined && !/\/0\b/.test(range))
      throw new RoostError('USAGE', `cannot share ${range}: it is a ${localScopeOf(address)} address`, {
        hint: 'share a service on this machine as localhost:PORT',
      })
    if (!range.includes('/') && isLocalEndpoint({ remoteAddress: address }))
      throw new RoostError('USAGE', `cannot share ${range}: it belongs to this machine or one of its containers`, {
        hint: 'publish the service on localhost, and share it as localhost:PORT',
      })
  }

  #requireRelay(what: string): void {
    const { relayProblem } = this.#found
    if (this.#network === 'none' && relayProblem !== undefined)
      throw new RoostError('USAGE', `cannot open ${what} to jobs without a network: ${relayProblem}`, {
        hint: 'on this machine, only `roost node isolation --network host` lets jobs connect to anything',
      })
  }

  #withPath(path: string, access: 'read' | 'write' | 'none'): IsolationSettings['paths'] {
    const paths = this.#withEntry('paths', path, access === 'none' ? null : access)
    const known = new Set(this.#shares().flatMap((share) => (share.problem && share.path !== path ? share.path : [])))
    const shares = this.#shares(paths).filter((share) => share.problem && !known.has(share.path))
    const broken = shares.find((share) => share.path === path) ?? shares[0]
    if (!broken) return paths
    throw new RoostError('USAGE', `cannot share ${path}: ${broken.problem}`, {
      hint: 'share a directory that holds only what jobs need; `roost node share` lists the shared ones',
    })
  }

  async #withAccount(member: string, account: string | null): Promise<IsolationSettings['accounts']> {
    const { members } = this.#host.trust
    const isKnown =
      this.#accounts().some(([key]) => key === member) ||
      members?.list().some(({ groups }) => groups.some((group) => GROUP_PREFIX + group === member))
    if (!isKnown && member.startsWith(GROUP_PREFIX))
      throw new RoostError('USAGE', `${member} has no members`, { hint: 'see `roost vo members`' })
    const key = isKnown ? member : (members?.resolve(member).id ?? member)
    if (account !== null) {
      this.#users.set(account, await lookUpAccount(account, this.#pool))
      const user =
        key === this.#host.trust.user ? "the owner's jobs run as the daemon's user" : this.#userNamed(account)
      if (typeof user === 'string')
        throw new RoostError('USAGE', `cannot run the jobs of ${member} as ${account}: ${user}`, {
          hint: 'see docs/operations/sites.md#local-accounts',
        })
    }
    return this.#withEntry('accounts', key, account)
  }

  /** Returns a stored table with one entry set, or removed if the value is null. */
  #withEntry<Name extends 'paths' | 'ports' | 'addresses' | 'accounts'>(
    name: Name,
    key: string,
    value: IsolationSettings[Name][string],
  ): IsolationSettings[Name] {
    const current = new Map(mergedEntries<unknown>(this.#configured[name], this.#changed[name]))
    const what = name === 'accounts' ? 'account mappings' : `shared ${name}`
    const hint = 'list them with `roost node isolation`'
    if (value === null && !current.has(key))
      throw new RoostError('USAGE', `${this.#host.trust.members?.get(key)?.name ?? key} is not among the ${what}`, {
        hint,
      })
    const countMax = name === 'accounts' ? ACCOUNTS_COUNT_MAX : SHARES_COUNT_MAX
    if (!current.has(key) && current.size >= countMax)
      throw new RoostError('USAGE', `a node can have at most ${countMax} ${what}`, { hint })
    const table = { ...this.#changed[name], [key]: value }
    if (value === null && !Object.hasOwn(this.#configured[name], key)) delete table[key]
    return table
  }

  async #use(settings: IsolationSettings): Promise<void> {
    const names = new Set(mergedEntries(this.#configured.accounts, settings.accounts).map(([, name]) => name))
    for (const name of names) if (!this.#users.has(name)) this.#users.set(name, await lookUpAccount(name, this.#pool))
    for (const name of this.#users.keys()) if (!names.has(name)) this.#users.delete(name)
    const setting = settings.proxy ?? this.#configured.proxy
    const proxy = setting ? new JobProxy(setting, process.env) : undefined
    await proxy?.resolve().catch((error: unknown) => this.#host.log.warn({ error }, "cannot resolve the jobs' proxy"))
    this.#proxy = proxy
    this.#changed = settings
  }

  /** Returns the account of the member, or else of the first mapped group that has the member. */
  #mappedUser(member: string): UnitUser | string | undefined {
    if (this.#users.size === 0) return undefined
    const groups = this.#host.trust.members?.get(member)?.groups.map((group) => GROUP_PREFIX + group)
    const accounts = this.#accounts()
    const entry = accounts.find(([key]) => key === member) ?? accounts.find(([key]) => groups?.includes(key))
    return entry && this.#userNamed(entry[1])
  }

  #userNamed(account: string): UnitUser | string | undefined {
    return this.confinesOthers ? this.#users.get(account) : 'local accounts need isolation, which is off'
  }

  get #mode(): IsolationFacts['mode'] {
    return (this.#changed.enabled ?? this.#configured.enabled ?? true) ? 'on' : 'off'
  }

  get #network(): IsolationFacts['network'] {
    return this.#mode === 'on' ? (this.#changed.network ?? this.#configured.network ?? 'internet') : 'host'
  }

  /** Whether other members' units can connect to nothing at all, so that they need no relay. */
  get #isOffline(): boolean {
    return this.#network === 'none' && (!this.#sharesNetwork || this.#found.relayProblem !== undefined)
  }

  get #sharesNetwork(): boolean {
    return this.#ports().length + this.#addresses().length > 0 || this.#proxy?.variables !== undefined
  }

  get #problem(): IsolationFacts['problem'] {
    const { relayProblem } = this.#found
    if (!this.confinesOthers) return undefined
    if (this.#hostProblem !== undefined) return { text: this.#hostProblem, isNetwork: false }
    return (this.#network === 'private' || this.#network === 'internet') && relayProblem !== undefined
      ? { text: relayProblem, isNetwork: true }
      : undefined
  }

  #summary(): ReturnType<typeof summarise> {
    return summarise({
      mode: this.#mode,
      network: this.#network,
      isRoot: this.#options.isRoot,
      isBatch: this.#host.config['batch'] !== undefined,
      hasOwner: this.#host.trust.user !== undefined,
      isolator: this.#found.isolator?.name,
      problem: this.#problem,
    })
  }

  #shares(changed = this.#changed.paths): SharedPath[] {
    return resolveShares(mergedEntries(this.#configured.paths, changed), this.#private)
  }

  #ports(): number[] {
    return mergedEntries(this.#configured.ports, this.#changed.ports).map(([port]) => Number(port))
  }

  #addresses(): string[] {
    return mergedEntries(this.#configured.addresses, this.#changed.addresses).map(([range]) => range)
  }

  #accounts(): [member: string, account: string][] {
    return mergedEntries(this.#configured.accounts, this.#changed.accounts)
  }
}
