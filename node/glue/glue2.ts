/**
 * Describes the grid in GLUE 2.0 (OGF GFD.147), in the LDAP tree of a resource-level information provider. The grid is
 * one computing service and one storage service, and each machine is an execution environment and a data store.
 */
import { attributeOf, knownAttribute, type Attributes } from '../../overlay/index.ts'
import type { LdapEntry } from './ldif.ts'

export interface GlueMachine {
  readonly id: string
  readonly name: string
  /** Whether it answered. If so, `attributes` includes the dynamic ones. */
  readonly isUp: boolean
  readonly attributes: Attributes
}

export interface GlueGrid {
  readonly name: string
  readonly fingerprint: string
  readonly version: string
  readonly wallMs: number
  readonly machines: readonly GlueMachine[]
}

type Value = string | number | boolean | undefined | readonly string[]
/** Attribute values by object class, from the general to the specific. Both names are without their prefixes. */
type Classes = Readonly<Record<string, Readonly<Record<string, Value>>>>

const ROOT = 'o=glue'
const SERVICES = `GLUE2GroupID=resource,${ROOT}`
const VALIDITY_S = 600
/** GLUE's units are decimal. */
const MB = 1e6
const GB = 1e9
const UNKNOWN = 'UNDEFINEDVALUE'
/** GLUE's names for the platforms and systems that JSDL spells differently. */
const GLUE_NAMES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    x86_64: 'amd64',
    x86_32: 'i386',
    ia64: 'itanium',
    macos: 'macosx',
    sunos: 'solaris',
    winnt: 'windows',
  }),
)
/** The built-in attributes that are published like labels, because GLUE 2.0 has no field for them. */
const OTHER_INFO = /^(site|zone|country|gpus|gpumodel|gpumemory|kernel|disk|batchsystem|partition|maintenance)$/i

/** Returns the grid's entries, each after its parent. */
export function glueEntries(grid: GlueGrid): LdapEntry[] {
  const tree = new Tree(grid)
  tree.add(ROOT, { Entity: { Name: grid.name }, Domain: { ID: tree.id() }, AdminDomain: { Distributed: true } })
  addComputing(tree, grid)
  addStorage(tree, grid)
  return tree.entries
}

class Tree {
  readonly entries: LdapEntry[] = [
    { dn: ROOT, attributes: { objectClass: ['organization'], o: ['glue'] } },
    { dn: SERVICES, attributes: { objectClass: ['GLUE2Group'], GLUE2GroupID: ['resource'] } },
  ]
  readonly #grid: GlueGrid

  constructor(grid: GlueGrid) {
    this.#grid = grid
  }

  /** Returns a URN. Percent-encoding leaves no character that a distinguished name would have to escape. */
  id(...path: string[]): string {
    const parts = path.map((part) => encodeURIComponent(part.toWellFormed()))
    return ['urn:roost', this.#grid.fingerprint.slice(0, 16), ...parts].join(':')
  }

  /** Adds an entity without its empty values, and returns its distinguished name. */
  add(parent: string, { Entity, ...others }: Classes): string {
    const CreationTime = `${new Date(this.#grid.wallMs).toISOString().slice(0, 19)}Z`
    const classes: Classes = { Entity: { ...Entity, CreationTime, Validity: VALIDITY_S }, ...others }
    const attributes: LdapEntry['attributes'] = { objectClass: Object.keys(classes).map((name) => `GLUE2${name}`) }
    let dn = parent
    for (const [className, fields] of Object.entries(classes))
      for (const [field, value] of Object.entries(fields)) {
        const texts = [value ?? []]
          .flat()
          .map(ldapText)
          .filter((text) => text.trim() !== '')
        if (texts.length > 0) attributes[`GLUE2${className}${field}`] = [...new Set(texts)]
        if (field === 'ID') dn = `GLUE2${className}ID=${texts[0]},${parent}`
      }
    this.entries.push({ dn, attributes })
    return dn
  }

  /** Adds a service and its manager. */
  addService(kind: 'Computing' | 'Storage', Capability: string, { service = {}, manager = {} }: Classes): Service {
    const type = kind.toLowerCase()
    const [id, managerId] = [this.id(type), this.id(type, 'manager')]
    const dn = this.add(SERVICES, {
      Entity: { Name: this.#grid.name },
      Service: {
        ID: id,
        Type: `roost.${type}`,
        Capability,
        QualityLevel: 'production',
        AdminDomainForeignKey: this.id(),
      },
      [`${kind}Service`]: service,
    })
    this.add(dn, {
      Manager: { ID: managerId, ProductName: 'roost', ProductVersion: this.#grid.version, ServiceForeignKey: id },
      [`${kind}Manager`]: { ...manager, [`${kind}ServiceForeignKey`]: id },
    })
    return { dn, id, managerId }
  }
}

interface Service {
  readonly dn: string
  readonly id: string
  readonly managerId: string
}

function addComputing(tree: Tree, { machines }: GlueGrid): void {
  const workers = machines.filter((machine) => numberOf(machine, 'FreeCores') !== undefined)
  const serving = workers.filter(isServing)
  const [RunningJobs, WaitingJobs] = [total(workers, 'RunningJobs'), total(workers, 'QueuedJobs')]
  const jobs = { RunningJobs, WaitingJobs, TotalJobs: RunningJobs + WaitingJobs }
  const TotalSlots = workers.reduce((sum, one) => sum + (numberOf(one, 'JobCores') ?? numberOf(one, 'Cores') ?? 0), 0)
  const service = tree.addService('Computing', 'executionmanagement.jobexecution', {
    service: jobs,
    manager: { Reservation: true, BulkSubmission: true, TotalLogicalCPUs: total(machines, 'Cores'), TotalSlots },
  })
  const ids = machines.map(({ id }) => tree.id('node', id))
  tree.add(service.dn, {
    Share: { ID: tree.id('computing', 'share'), ServiceForeignKey: service.id, ResourceForeignKey: ids },
    ComputingShare: {
      ServingState: serving.length > 0 ? 'production' : 'queueing',
      ...jobs,
      FreeSlots: total(serving, 'FreeCores'),
      ComputingServiceForeignKey: service.id,
      ExecutionEnvironmentForeignKey: ids,
    },
  })
  for (const machine of machines) tree.add(service.dn, environmentOf(machine, tree.id('node', machine.id), service))
  const installed = machines.flatMap(({ id, attributes }) =>
    [attributeOf(attributes, 'Software') ?? []].flat().map((name) => ({ name: String(name), id: tree.id('node', id) })),
  )
  for (const [name, hosts] of Map.groupBy(installed, (one) => one.name)) {
    const [appName = '', ...version] = name.split('/')
    tree.add(service.dn, {
      ApplicationEnvironment: {
        ID: tree.id('software', name),
        AppName: appName.trim() || UNKNOWN,
        AppVersion: version.join('/'),
        ComputingManagerForeignKey: service.managerId,
        ExecutionEnvironmentForeignKey: hosts.map(({ id }) => id),
      },
    })
  }
}

function environmentOf(machine: GlueMachine, ID: string, { managerId }: Service): Classes {
  const text = (name: string): string => String(attributeOf(machine.attributes, name) ?? '').trim()
  const term = (name: string): string =>
    GLUE_NAMES.get(text(name).toLowerCase()) ?? (text(name).toLowerCase() || UNKNOWN)
  const others = Object.entries(machine.attributes).filter(([name]) => !knownAttribute(name) || OTHER_INFO.test(name))
  return {
    Entity: { Name: machine.name, OtherInfo: others.map(([name, value]) => `${name}=${String(value)}`) },
    Resource: { ID, ManagerForeignKey: managerId },
    ExecutionEnvironment: {
      Platform: term('Arch'),
      TotalInstances: 1,
      UsedInstances: Math.min(1, numberOf(machine, 'RunningJobs') ?? 0),
      UnavailableInstances: Number(!isServing(machine)),
      LogicalCPUs: numberOf(machine, 'Cores'),
      CPUModel: text('CpuModel'),
      CPUClockSpeed: numberOf(machine, 'CpuSpeed'),
      MainMemorySize: numberOf(machine, 'Memory', MB) ?? 0,
      VirtualMemorySize: numberOf(machine, 'VirtualMemory', MB),
      OSFamily: term('Os'),
      OSVersion: text('OsVersion'),
      // Both are mandatory. roost does not promise that a job can be reached from outside the grid.
      ConnectivityIn: false,
      ConnectivityOut: true,
      ComputingManagerForeignKey: managerId,
    },
  }
}

function addStorage(tree: Tree, { machines }: GlueGrid): void {
  const stores = machines.filter((machine) => numberOf(machine, 'FreeStore') !== undefined)
  if (stores.length === 0) return
  const { dn, id, managerId } = tree.addService('Storage', 'data.management.storage', {})
  const FreeSize = total(stores, 'FreeStore') / GB
  tree.add(dn, {
    StorageServiceCapacity: {
      ID: tree.id('storage', 'capacity'),
      Type: 'online',
      FreeSize,
      StorageServiceForeignKey: id,
    },
  })
  for (const store of stores)
    tree.add(dn, {
      Entity: { Name: store.name },
      Resource: { ID: tree.id('store', store.id), ManagerForeignKey: managerId },
      DataStore: {
        Type: 'disk',
        Latency: 'online',
        FreeSize: numberOf(store, 'FreeStore', GB),
        StorageManagerForeignKey: managerId,
      },
    })
}

function isServing({ isUp, attributes }: GlueMachine): boolean {
  return isUp && attributes['Production'] !== false
}

function numberOf({ attributes }: GlueMachine, name: string, unit = 1): number | undefined {
  const value = attributeOf(attributes, name)
  return typeof value === 'number' && value >= 0 && value <= Number.MAX_SAFE_INTEGER ? value / unit : undefined
}

function total(machines: readonly GlueMachine[], name: string): number {
  return machines.reduce((sum, machine) => sum + (numberOf(machine, name) ?? 0), 0)
}

function ldapText(value: string | number | boolean): string {
  if (typeof value === 'boolean') return value ? 'TRUE' : 'FALSE'
  return typeof value === 'number' ? String(Math.floor(value)) : value
}
