import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError, loadMemberNames, type MemberNames } from '../../../overlay/index.ts'
import { cpuMsOf } from '../../protocol/index.ts'
import type { Top } from '../../service/index.ts'
import { linesOf, requestJson, requireCoverage, shortId, warnUnreached } from '../../client/index.ts'
import { durationText, parseLongDurationMs, sizeText } from '../../../lib/terminal/index.ts'
import { Screen } from './screen.ts'

export interface TopOptions {
  readonly every?: string
  readonly watch?: true
  readonly once?: true
}

/** `roost top`: shows the current resource usage of machines and units. Refreshes on a terminal or with `--watch`. */
export async function top(context: CommandContext, { every, watch, once }: TopOptions): Promise<void> {
  const { output } = context
  const everyMs = every === undefined ? EVERY_MS : parseLongDurationMs(every)
  if (everyMs === undefined || everyMs < 1_000)
    throw new RoostError('USAGE', `--every ${every}: expected a duration of at least 1s`)
  const screen = new Screen(output)
  if (once || (!screen.isTerminal && !watch && every === undefined)) {
    const seen = await requestJson<Top>(context, '/top')
    output.document(seen)
    show(context, seen, await loadMemberNames(context))
    return requireCoverage(context, seen, 'the machine list')
  }
  const { body } = await context.fetch(`http://roost/aem/top/stream?everyMs=${everyMs}`, { signal: context.signal })
  for await (const line of linesOf(body)) {
    const seen = JSON.parse(line) as Top
    output.record(seen)
    const members = await loadMemberNames(context)
    screen.begin()
    show(context, seen, members)
    warnUnreached(context, seen)
  }
}

const EVERY_MS = 2_000

/** Prints the machines, their GPUs, then their units in order of CPU usage. */
function show({ output }: CommandContext, { nodes }: Top, members: MemberNames): void {
  const machines = nodes.map(({ id, name, cores, busyCores, load, memoryBytes, freeMemoryBytes, units }) => ({
    node: name || shortId(id),
    cores,
    busy: busyCores.toFixed(1),
    load: load.toFixed(2),
    memory: sizeText(memoryBytes),
    free: sizeText(freeMemoryBytes),
    units: units.length,
  }))
  output.table(machines, ['node', 'cores', 'busy', 'load', 'memory', 'free', 'units'])
  const devices = nodes.flatMap(gpuRows)
  if (devices.length > 0) {
    output.line('')
    output.table(devices, ['node', 'gpu', 'model', 'busy', 'memory', 'used', 'jobs'])
  }
  const units = nodes.flatMap((node) => node.units.map((unit) => ({ ...unit, node: node.name || shortId(node.id) })))
  if (units.length > 0) output.line('')
  const busiest = units.toSorted((one, other) => (other.reading?.cores ?? 0) - (one.reading?.cores ?? 0))
  const rows = busiest.map(
    ({ jobId, index, name, node, owner, cores, gpus = [], startedAtMs, reading, usage = {}, interruption }) => ({
      job: shortId(jobId),
      unit: index,
      name,
      node,
      user: members.short(owner),
      cores,
      ...(devices.length > 0 && { gpus: gpus.length }),
      busy: interruption ?? reading?.cores.toFixed(2) ?? '',
      memory: reading ? sizeText(reading.memoryBytes) : '',
      processes: reading?.processesCount ?? '',
      read: usage.readBytes === undefined ? '' : sizeText(usage.readBytes),
      written: usage.writtenBytes === undefined ? '' : sizeText(usage.writtenBytes),
      'cpu time': durationText(cpuMsOf(usage) ?? 0),
      time: startedAtMs === undefined ? '' : durationText(Date.now() - startedAtMs),
    }),
  )
  if (rows.length > 0) output.table(rows, Object.keys(rows[0]!))
}

function gpuRows({ id: node, name, gpus = [], units }: Top['nodes'][number]): Record<string, string>[] {
  return gpus.map(({ id, model = '', memoryBytes, usedBytes, utilizationPercent, isBusy }) => {
    const jobs = units.flatMap((unit) => {
      const share = unit.gpus?.find((device) => device.id === id)
      return share ? `${shortId(unit.jobId)}${share.sharedBytes ? ` (${sizeText(share.sharedBytes)})` : ''}` : []
    })
    return {
      node: name || shortId(node),
      gpu: id,
      model,
      busy: utilizationPercent === undefined ? '' : `${utilizationPercent} %`,
      memory: memoryBytes === undefined ? '' : sizeText(memoryBytes),
      used: usedBytes === undefined ? '' : sizeText(usedBytes),
      jobs: [...jobs, ...(isBusy ? ['busy outside roost'] : [])].join(', '),
    }
  })
}
