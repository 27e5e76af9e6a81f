import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { bytesText, timesText, type JobEvent } from '../../protocol/index.ts'
import { jobEvents, jobName, loadNames, shortId, time, usageText, type Names } from '../client/index.ts'

export interface EventsOptions {
  readonly follow?: true
  readonly from: number
  /** Comma-separated names. Only custom events with one of these names are printed. */
  readonly name?: string
  /** A shell command to run for each printed event. */
  readonly exec?: string
}

/** `roost events JOB`: prints one line per event. With `--json`, each line is the event as recorded in the job log. */
export async function events(context: CommandContext, job: string, options: EventsOptions): Promise<void> {
  const { follow, from, name, exec } = options
  if (!(from >= 1)) throw new RoostError('USAGE', '--from must be a whole number of at least 1')
  const eventNames = name?.split(',')
  const isSelected = (event: JobEvent): boolean =>
    eventNames === undefined || (event.type === 'sent' && eventNames.includes(event.name))
  const id = jobName(context, job)
  const names = await loadNames(context)
  for await (const event of jobEvents(context, id, { from, follow: follow === true })) {
    const parts = event.type === 'elements' ? event.events : [{ event, element: undefined }]
    const selected = parts.filter((one) => isSelected(one.event))
    if (selected.length > 0) context.output.record(event)
    for (const one of selected) {
      const ofElement = one.element === undefined ? '' : `  (element ${one.element})`
      context.output.line(`${String(event.number).padStart(4)}  ${formatEventLine(one.event, names)}${ofElement}`)
      if (exec !== undefined) await runHook(context, exec, one.event)
    }
  }
}

/** Runs the `--exec` command for an event. A failure is reported but does not stop the stream. */
async function runHook(context: CommandContext, command: string, event: JobEvent): Promise<void> {
  const sent = event.type === 'sent' ? event : undefined
  const child = spawn('/bin/sh', ['-c', command], {
    stdio: ['ignore', 'inherit', 'inherit'],
    env: {
      ...process.env,
      ROOST_EVENT: sent?.name ?? event.type,
      ROOST_DATA: sent?.data ?? JSON.stringify(event),
      ROOST_UNIT: String(sent?.fromUnit ?? ''),
    },
  })
  const [status] = (await once(child, 'close')) as [number | null]
  if (status !== 0)
    context.output.progress(
      `the --exec command for event ${event.number} exited with ${status ?? 'a signal'}`,
      'warning',
    )
}

function formatEventLine(event: JobEvent, names: Names): string {
  return `${time(event.atMs)}  ${event.type.padEnd(12)}  ${describeEvent(event, names)}`
}

/** Describes an event in one line. */
export function describeEvent(event: JobEvent, names: Names): string {
  switch (event.type) {
    case 'submitted':
      return `by ${names.members.short(event.owner)} at ${names.node(event.controller)}`
    case 'queued':
      return event.reason
    case 'matched':
      return `attempt ${event.attempt}: ${event.nodes.map(names.node).join(' ')}`
    case 'placed':
      return `attempt ${event.attempt}: confirmed by all nodes`
    case 'unit-started':
      return `unit ${event.unit} on ${names.node(event.node)}`
    case 'unit-exited':
      return `unit ${event.unit} on ${names.node(event.node)}: ${exitText(event.exit)}${event.usage ? `; ${usageText(event.usage)}` : ''}`
    case 'sampled':
      return `unit ${event.unit} on ${names.node(event.node)}: ${usageText(event.usage)}`
    case 'unit-lost':
    case 'unit-found':
      return `unit ${event.unit} on ${names.node(event.node)}: ${event.reason}`
    case 'resized':
      return resizeText(event)
    case 'joining':
      return `requested more units from ${event.nodes.map(names.node).join(' ')}`
    case 'joined':
      return `unit ${event.units.join(', ')}`
    case 'awaited':
      return `job ${shortId(event.job)} has ${event.state === 'running' ? 'started' : `ended: ${event.state}`}`
    case 'eligible':
      return 'its start conditions are met'
    case 'taken-over':
      return `by ${names.node(event.controller)} from ${names.node(event.from)}`
    case 'released':
    case 'resumed':
      return 'by its owner'
    case 'signalled':
      return `${event.signal} to unit ${event.units.join(', ')}`
    case 'sent':
      return `${event.name}${event.fromUnit === undefined ? '' : ` by unit ${event.fromUnit}`}: ${event.data}`
    case 'retrying':
      return `retrying after attempt ${event.attempt}: ${event.reason}`
    case 'moved':
      return `${timesText(event.reserved)}: confirmed by all nodes`
    case 'checkpointing':
      return `checkpoint ${event.checkpoint}: ${event.reason}`
    case 'checkpointed':
      return `checkpoint ${event.checkpoint}: ${bytesText(event.bytes)} from ${unitsText(event.unitsCount)}`
    case 'checkpoint-failed':
      return `checkpoint ${event.checkpoint} failed, the job continues: ${event.reason}`
    case 'delayed':
    case 'held':
    case 'suspended':
    case 'cancelling':
      return event.reason
    case 'ended':
      return `${event.state}, exit status ${event.exitCode}: ${event.reason}`
    case 'elements':
      return `events from ${new Set(event.events.map(({ element }) => element)).size} elements`
  }
}

function unitsText(count: number): string {
  return count === 1 ? '1 unit' : `${count} units`
}

function resizeText({ missing, units, fromUnit }: Extract<JobEvent, { type: 'resized' }>): string {
  const parts = [
    missing === 0 ? '' : `${missing} more requested`,
    units.length === 0 ? '' : `unit ${units.join(', ')} released`,
    missing + units.length === 0 ? 'no more units requested' : '',
  ]
  const what = parts.filter((part) => part !== '').join('; ')
  return fromUnit === undefined ? what : `${what}, by unit ${fromUnit}`
}

function exitText(exit: Extract<JobEvent, { type: 'unit-exited' }>['exit']): string {
  if (exit.kind === 'exited') return `exit status ${exit.code}`
  if (exit.kind === 'signalled') return `signal ${exit.signal}`
  return 'reason' in exit ? `${exit.kind}: ${exit.reason}` : exit.kind
}
