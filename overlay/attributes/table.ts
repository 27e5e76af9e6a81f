import { referencedNames, type Expression } from '../classad/index.ts'
import type { AttributeValue } from './attributes.ts'

/** An attribute's type. A version is a string compared by component; a set is an unordered list of strings. */
export type AttributeKind = 'integer' | 'real' | 'text' | 'version' | 'set' | 'boolean'

/** A built-in attribute, which has the same meaning on every node. */
export interface KnownAttribute {
  readonly name: string
  readonly kind: AttributeKind
  /** The unit shown to users. */
  readonly unit?: string
  /** Whether the value is measured at query time instead of being published in the descriptor. */
  readonly dynamic: boolean
}

/** Another standard's name for an attribute, with a conversion to that standard's unit. */
export interface AttributeAlias {
  readonly alias: string
  readonly name: string
  readonly convert?: (value: AttributeValue) => AttributeValue
}

const MIB = 1_048_576

/** The round trip to a node. The node that searches measures it, so its value depends on where a query runs. */
export const ROUND_TRIP_ATTRIBUTE = 'RoundTripMs'

export function namesRoundTrip(expression: Expression): boolean {
  return referencedNames(expression).has(ROUND_TRIP_ATTRIBUTE.toLowerCase())
}

function known(dynamic: boolean, kind: AttributeKind, unit: string | undefined, ...names: string[]): KnownAttribute[] {
  return names.map((name) => ({ name, kind, dynamic, ...(unit !== undefined && { unit }) }))
}

/** The built-in attributes. Any other name is a label, whose type follows from its value. */
export const KNOWN_ATTRIBUTES: readonly KnownAttribute[] = [
  ...known(false, 'integer', 'logical CPUs', 'Cores'),
  ...known(false, 'real', 'MHz', 'CpuSpeed'),
  ...known(false, 'text', undefined, 'Name', 'CpuModel', 'Arch', 'GpuModel', 'Os', 'Site', 'Country', 'Zone'),
  // 32 or 64, if `Arch` is `arm`.
  ...known(false, 'integer', undefined, 'ArmBits'),
  // The reason why the node accepts no work. Absent if it does accept work.
  ...known(false, 'text', undefined, 'Maintenance'),
  ...known(false, 'integer', 'bytes', 'Memory', 'VirtualMemory', 'Disk', 'GpuMemory'),
  ...known(false, 'integer', undefined, 'Gpus'),
  ...known(false, 'set', undefined, 'GpuDevices', 'GpuVendors'),
  ...known(false, 'version', undefined, 'GpuDriver'),
  ...known(false, 'real', undefined, 'GpuCapability'),
  // The resources offered to jobs, if the node's owner has set them.
  ...known(false, 'integer', undefined, 'JobCores'),
  ...known(false, 'integer', 'bytes', 'JobMemory'),
  ...known(false, 'version', undefined, 'OsVersion', 'Kernel', 'RoostVersion'),
  ...known(false, 'set', undefined, 'Software'),
  // The features available to jobs, and the container images on the node.
  ...known(false, 'boolean', undefined, 'Isolation', 'Containers', 'UserIds', 'Volumes', 'Mounts'),
  ...known(false, 'set', undefined, 'Images', 'Checkpointers'),
  // The id of the only member whose jobs the node runs, because it cannot isolate or for the reason in `PausedForOthers`.
  ...known(false, 'text', undefined, 'OwnerOnly', 'PausedForOthers'),
  // What other members' jobs can reach and, if that is nothing, the id of the member whose jobs do have a network.
  ...known(false, 'text', undefined, 'JobNetwork', 'NetworkOnlyFor'),
  // The ends of the ids of the members whose jobs can get a Kerberos ticket.
  ...known(false, 'set', undefined, 'KerberosFor'),
  // The units that get almost no CPU time, because the machine's owner uses it.
  ...known(false, 'set', undefined, 'StarvedUnits'),
  // The node's environment modules: their names or, if there are many, a Bloom filter of them.
  ...known(false, 'set', undefined, 'ModuleNames', 'ModuleFilter'),
  // The newest job and catalog formats that the node reads.
  ...known(false, 'integer', undefined, 'JobFormat', 'CatalogFormat'),
  // The owner's limit on the bytes per second that restore copies. Absent if there is none.
  ...known(false, 'integer', undefined, 'RepairRate'),
  // The kinds of alert notification that the node sends for other members. Absent if it evaluates no alert rules.
  ...known(false, 'set', undefined, 'AlertChannels'),
  // The version of the node's own policy. Absent if it has none.
  ...known(false, 'integer', undefined, 'NodePolicy'),
  // Set on a node whose owner lets admins manage it.
  ...known(false, 'boolean', undefined, 'Enrolled'),
  // Whether the node stays up; see `availabilityOf`.
  ...known(false, 'text', undefined, 'RoostAvailability'),
  // Set on a node that represents a batch cluster.
  ...known(false, 'text', undefined, 'BatchSystem', 'Partition'),
  ...known(false, 'real', 'bit/s', 'Bandwidth'),
  // The names of the node's dynamic labels, so that queries do not treat them as undefined.
  ...known(false, 'set', undefined, 'Dynamic'),
  ...known(true, 'integer', undefined, 'FreeCores', 'RunningJobs', 'QueuedJobs', 'PreemptsAbove'),
  ...known(true, 'integer', 'bytes', 'FreeMemory', 'FreeDisk'),
  // Once the grid has quotas: whether the node enforces them, and whether it has a replica of their ledger.
  ...known(true, 'boolean', undefined, 'Quotas', 'QuotaLedger'),
  // The volumes whose catalog replicas on this node have no leader. As a label, it would be found only after gossip.
  ...known(true, 'text', undefined, 'LeaderlessVolumes'),
  // The number of unused GPUs, and the most unallocated memory on any one GPU.
  ...known(true, 'integer', undefined, 'FreeGpus'),
  ...known(true, 'integer', 'bytes', 'FreeGpuMemory'),
  // How long a job that starts now may run. Absent if there is no limit.
  ...known(true, 'integer', 's', 'FreeTime', 'LentTime'),
  // The expected wait for a one-core unit. Absent if unknown.
  ...known(true, 'integer', 's', 'WaitTime'),
  // The number of repair rules that have escalated. Absent on a node without rules.
  ...known(true, 'integer', undefined, 'FailedRepairs'),
  ...known(true, 'real', undefined, 'Load'),
  ...known(true, 'real', 'ms', ROUND_TRIP_ATTRIBUTE),
  ...known(true, 'boolean', undefined, 'Production'),
]

/**
 * The names from GLUE 1.3 (OGF GFD.84; memory in MiB) and JSDL 1.0 (GFD.136, section 6.4; speed in Hz). Each node is
 * its own GLUE computing element with the same name. Its status is "Draining" if it accepts no new work.
 */
export const ATTRIBUTE_ALIASES: readonly AttributeAlias[] = [
  { alias: 'GlueHostArchitectureSMPSize', name: 'Cores' },
  { alias: 'GlueHostProcessorClockSpeed', name: 'CpuSpeed' },
  { alias: 'GlueHostProcessorModel', name: 'CpuModel' },
  { alias: 'GlueHostArchitecturePlatformType', name: 'Arch' },
  { alias: 'GlueHostMainMemoryRAMSize', name: 'Memory', convert: wholeParts(MIB) },
  { alias: 'GlueHostMainMemoryVirtualSize', name: 'VirtualMemory', convert: wholeParts(MIB) },
  { alias: 'GlueHostMainMemoryRAMAvailable', name: 'FreeMemory', convert: wholeParts(MIB) },
  { alias: 'GlueHostOperatingSystemName', name: 'Os' },
  { alias: 'GlueHostOperatingSystemRelease', name: 'OsVersion' },
  { alias: 'GlueHostApplicationSoftwareRunTimeEnvironment', name: 'Software' },
  { alias: 'GlueSiteName', name: 'Site' },
  { alias: 'GlueHostName', name: 'Name' },
  { alias: 'GlueHostUniqueID', name: 'Name' },
  { alias: 'GlueCEInfoHostName', name: 'Name' },
  { alias: 'GlueCEUniqueID', name: 'Name' },
  { alias: 'GlueCEInfoTotalCPUs', name: 'Cores' },
  { alias: 'GlueCEInfoLRMSType', name: 'BatchSystem' },
  { alias: 'GlueCEName', name: 'Partition' },
  { alias: 'GlueCEStateFreeCPUs', name: 'FreeCores' },
  { alias: 'GlueCEStateFreeJobSlots', name: 'FreeCores' },
  { alias: 'GlueCEStateRunningJobs', name: 'RunningJobs' },
  { alias: 'GlueCEStateWaitingJobs', name: 'QueuedJobs' },
  { alias: 'GlueCEStateEstimatedResponseTime', name: 'WaitTime' },
  { alias: 'GlueCEStateStatus', name: 'Production', convert: (value) => (value === true ? 'Production' : 'Draining') },
  { alias: 'IndividualCPUCount', name: 'Cores' },
  { alias: 'IndividualCPUSpeed', name: 'CpuSpeed', convert: times(1_000_000) },
  { alias: 'CPUArchitecture', name: 'Arch' },
  { alias: 'IndividualPhysicalMemory', name: 'Memory' },
  { alias: 'IndividualVirtualMemory', name: 'VirtualMemory' },
  { alias: 'IndividualDiskSpace', name: 'Disk' },
  { alias: 'OperatingSystemName', name: 'Os' },
  { alias: 'OperatingSystemVersion', name: 'OsVersion' },
  { alias: 'Application', name: 'Software' },
  { alias: 'IndividualNetworkBandwidth', name: 'Bandwidth' },
]

function wholeParts(size: number): (value: AttributeValue) => AttributeValue {
  return (value) => (typeof value === 'number' ? Math.floor(value / size) : value)
}

function times(factor: number): (value: AttributeValue) => AttributeValue {
  return (value) => (typeof value === 'number' ? value * factor : value)
}

/** The built-in attributes, in lower case, that stored settings and signed records may have as labels of any type. */
const LATER_KEYS: ReadonlySet<string> = new Set([
  ...'gpudevices jobcores jobmemory modulenames modulefilter jobformat freegpus freegpumemory mounts enrolled'.split(
    ' ',
  ),
  ...'alertchannels armbits catalogformat nodepolicy owneronly quotas quotaledger leaderlessvolumes'.split(' '),
  'failedrepairs',
  'gpucapability',
  'gpudriver',
  'gpuvendors',
  'jobnetwork',
  'kerberosfor',
  'lenttime',
  'networkonlyfor',
  'pausedforothers',
  'repairrate',
  'roostavailability',
  'roostversion',
  'roundtripms',
  'starvedunits',
])

/** Returns the type that an attribute must have, if any. */
export function requiredKind(name: string): AttributeKind | undefined {
  return LATER_KEYS.has(name.toLowerCase()) ? undefined : knownAttribute(name)?.kind
}

const knownByKey = new Map(KNOWN_ATTRIBUTES.map((attribute) => [attribute.name.toLowerCase(), attribute]))
const aliasByKey = new Map(ATTRIBUTE_ALIASES.map((alias) => [alias.alias.toLowerCase(), alias]))

/** Looks up a built-in attribute, ignoring case. Does not resolve aliases. */
export function knownAttribute(name: string): KnownAttribute | undefined {
  return knownByKey.get(name.toLowerCase())
}

/** Looks up an alias, ignoring case. */
export function attributeAlias(name: string): AttributeAlias | undefined {
  return aliasByKey.get(name.toLowerCase())
}

/** Resolves an alias, and returns any other name unchanged. */
export function resolvedName(name: string): string {
  return attributeAlias(name)?.name ?? name
}
