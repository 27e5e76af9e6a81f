import { formatValue } from '../../../overlay/index.ts'
import type { Draft } from '../draft.ts'
import type { Invocation } from '../invocation.ts'
import type { Files } from './files.ts'
import { child, IGNORE, isTrue, readChildren } from './names.ts'
import { Range } from './range.ts'
import type { Sweep } from './sweep.ts'
import type { Element } from './xml.ts'

interface Context {
  readonly draft: Draft
  readonly sweep: Sweep
  readonly files: Files
}

/** Ranges that become conditions on the node attribute of the same name. */
const CONDITIONS = [
  'IndividualCPUSpeed',
  'IndividualNetworkBandwidth',
  'IndividualVirtualMemory',
  'IndividualDiskSpace',
]

/**
 * Translates `Resources` (GFD.136, section 6.4). For cores, memory and hosts, the job is allocated the minimum of the
 * range, on machines that may have more. Everything else becomes a condition on nodes. Returns shell commands that
 * limit CPU time.
 */
export function readResources(
  resources: Element,
  { draft, sweep, files }: Context,
  { queues }: Invocation,
): readonly string[] {
  const before: string[] = []
  const ranges = new Map<string, { range: Range; element: Element }>()
  const keep = (element: Element): void => void ranges.set(element.name, { range: new Range(element, draft), element })
  const totals = [
    'TotalCPUCount',
    'TotalPhysicalMemory',
    'TotalResourceCount',
    'IndividualCPUCount',
    'IndividualPhysicalMemory',
  ]
  const readCpuTime = (element: Element): void => {
    const { most } = new Range(element, draft)
    if (most < Infinity) before.push(`ulimit -t ${Math.max(1, Math.floor(most))}`)
  }
  readChildren(resources, draft, {
    CandidateHosts: (element) => {
      const names = element.children.map((host) => sweep.text(host))
      if (names.length === 0) throw draft.fault(element.origin, 'expected at least one `HostName`')
      draft.require(`member(Name, ${formatValue(names)})`, element.origin)
    },
    FileSystem: (element) => {
      files.addFileSystem(element)
      const source = child(element, 'MountSource')
      if (source) draft.note(source.origin, 'ignored; the file system must already be mounted on the node')
      const space = child(element, 'DiskSpace')
      if (space) draft.require(new Range(space, draft).condition('IndividualDiskSpace'), space.origin)
    },
    ExclusiveExecution: (element) => {
      if (isTrue(element, draft)) draft.set(['exclusive'], true, element.origin)
    },
    OperatingSystem: (element) => readSystem(element, { draft, sweep, files }),
    CPUArchitecture: (element) => {
      const name = child(element, 'CPUArchitectureName')
      if (!name) throw draft.fault(element.origin, 'expected a `CPUArchitectureName`')
      draft.require(architecture(sweep.text(name)), name.origin)
    },
    IndividualCPUTime: readCpuTime,
    TotalCPUTime: readCpuTime,
    ...Object.fromEntries(
      CONDITIONS.map((name) => [
        name,
        (element: Element) => draft.require(new Range(element, draft).condition(name), element.origin),
      ]),
    ),
    ...Object.fromEntries(totals.map((name) => [name, keep])),
    TotalVirtualMemory: (element) => draft.note(element.origin, 'ignored; use `IndividualVirtualMemory`'),
    TotalDiskSpace: (element) => draft.note(element.origin, 'ignored; use `IndividualDiskSpace`'),
    QueueName: (element) => {
      const name = sweep.text(element)
      if (queues?.()?.some((queue) => queue.name === name)) draft.set(['queue'], name, element.origin)
      else draft.note(element.origin, "ignored; choose one of this grid's queues with --queue")
    },
  })
  const least = (name: string, from = 1): number | undefined => {
    const found = ranges.get(name)
    const number = found?.range.smallestInteger(from)
    if (found && number === undefined)
      throw draft.fault(found.element.origin, `the range contains no whole number of at least ${from}`)
    return number
  }
  const hosts = least('TotalResourceCount')
  if (hosts !== undefined) draft.set(['nodes'], hosts, ranges.get('TotalResourceCount')!.element.origin)
  for (const [field, each, total] of [
    ['cores', 'IndividualCPUCount', 'TotalCPUCount'],
    ['memory', 'IndividualPhysicalMemory', 'TotalPhysicalMemory'],
  ] as const) {
    const [individual, together] = [least(each), least(total)]
    const count = Math.max(individual ?? 0, Math.ceil((together ?? 0) / (hosts ?? 1)))
    if (count > 0) draft.set([field], count, ranges.get(individual === undefined ? total : each)!.element.origin)
  }
  return before
}

function readSystem(system: Element, { draft, sweep }: Context): void {
  readChildren(system, draft, {
    OperatingSystemType: (element) => {
      const name = child(element, 'OperatingSystemName')
      if (!name) throw draft.fault(element.origin, 'expected an `OperatingSystemName`')
      draft.require(`Os == ${formatValue(sweep.text(name))}`, name.origin)
    },
    OperatingSystemVersion: (element) =>
      draft.require(`OsVersion == ${formatValue(sweep.text(element))}`, element.origin),
    Description: IGNORE,
  })
}

/** Returns the condition for an architecture. `x86` covers both 32-bit and 64-bit. */
function architecture(name: string): string {
  return name === 'x86' ? 'Arch == "x86_32" || Arch == "x86_64"' : `Arch == ${formatValue(name)}`
}
