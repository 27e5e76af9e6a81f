import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { bytesText, timesText, type JobEvent } from '../protocol/index.ts'
import { jobEvents, jobName } from './daemon.ts'
import { shortId, time, usageText } from './format.ts'

export interface EventsOptions {
  readonly follow?: true
  readonly from: number
  /** Only events that were sent under one of these names, with commas between. */
  readonly name?: string
  /** A text for the shell, for each event that is printed. */
  readonly exec?: string
}

/** `roost events JOB`: a line for each event; with `--json` each is one line of JSON, as the log has it. */
export async function events(context: CommandContext, job: string, options: EventsOptions): Promise<void> {
  const { follow, from, name, exec } = options
  if (!(from >= 1)) throw new RoostError('USAGE', '--from is a whole number from 1')
  const names = name?.split(',')
  const isMeant = (event: JobEvent): boolean =>
    names === undefined || (event.type === 'sent' && names.includes(event.name))
  for await (const event of jobEvents(context, jobName(context, job), { from, follow: follow === true })) {
    const told = event.type === 'elements' ? event.events : [{ event, element: undefined }]
    const meant = told.filter((one) => isMeant(one.event))
    if (meant.length > 0) context.output.record(event)
    for (const one of meant) {
      const ofElement = one.element === undefined ? '' : `  (element ${one.element})`
      context.output.line(`${String(event.number).padStart(4)}  ${words(one.event)}${ofElement}`)
      if (exec !== undefined) await runFor(context, exec, one.event)
    }
  }
}

/** What it fails with is told, and the next event is waited for. */
async function runFor(context: CommandContext, command: string, event: JobEvent): Promise<void> {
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
  if (status !== 0) context.output.progress(`the command for event ${event.number} ended with ${status ?? 'a signal'}`)
}

function words(event: JobEvent): string {
  return `${time(event.atMs)}  ${event.type.padEnd(12)}  ${about(event)}`
}

/** What happened, in words: where and why. */
export function about(event: JobEvent): string {
  switch (event.type) {
    case 'submitted':
      return `by ${shortId(event.owner)} at ${shortId(event.controller)}`
    case 'queued':
      return event.reason
    case 'matched':
      return `attempt ${event.attempt}: ${event.nodes.map(shortId).join(' ')}`
    case 'placed':
      return `attempt ${event.attempt}: every node has confirmed`
    case 'unit-started':
      return `unit ${event.unit} on ${shortId(event.node)}`
    case 'unit-exited':
      return `unit ${event.unit} on ${shortId(event.node)}: ${exitText(event.exit)}${event.usage ? `; ${usageText(event.usage)}` : ''}`
    case 'sampled':
      return `unit ${event.unit} on ${shortId(event.node)}: ${usageText(event.usage)}`
    case 'unit-lost':
    case 'unit-found':
      return `unit ${event.unit} on ${shortId(event.node)}: ${event.reason}`
    case 'resized':
      return resizeText(event)
    case 'joining':
      return `${event.nodes.map(shortId).join(' ')}: asked for more units`
    case 'joined':
      return `unit ${event.units.join(', ')}`
    case 'awaited':
      return `job ${shortId(event.job)} has ended: ${event.state}`
    case 'taken-over':
      return `by ${shortId(event.controller)} from ${shortId(event.from)}`
    case 'released':
    case 'resumed':
      return 'by its owner'
    case 'signalled':
      return `${event.signal} to unit ${event.units.join(', ')}`
    case 'sent':
      return `${event.name}${event.fromUnit === undefined ? '' : ` by unit ${event.fromUnit}`}: ${event.data}`
    case 'retrying':
      return `attempt ${event.attempt} is given up, another follows: ${event.reason}`
    case 'moved':
      return `${timesText(event.reserved)}: every node has confirmed`
    case 'checkpointing':
      return `checkpoint ${event.checkpoint}: ${event.reason}`
    case 'checkpointed':
      return `checkpoint ${event.checkpoint}: ${bytesText(event.bytes)} of ${unitsText(event.unitsCount)}`
    case 'checkpoint-failed':
      return `checkpoint ${event.checkpoint}, and the job goes on: ${event.reason}`
    case 'delayed':
    case 'held':
    case 'suspended':
    case 'cancelling':
      return event.reason
    case 'ended':
      return `${event.state}, exit status ${event.exitCode}: ${event.reason}`
    case 'elements':
      return `of ${new Set(event.events.map(({ element }) => element)).size} elements`
  }
}

function unitsText(count: number): string {
  return count === 1 ? 'one unit' : `${count} units`
}

function resizeText({ missing, units, fromUnit }: Extract<JobEvent, { type: 'resized' }>): string {
  const told = [
    missing === 0 ? '' : `${missing} more wanted`,
    units.length === 0 ? '' : `unit ${units.join(', ')} given back`,
    missing + units.length === 0 ? 'no more wanted' : '',
  ]
  const what = told.filter((part) => part !== '').join('; ')
  return fromUnit === undefined ? what : `${what}, by unit ${fromUnit}`
}

function exitText(exit: Extract<JobEvent, { type: 'unit-exited' }>['exit']): string {
  if (exit.kind === 'exited') return `exit status ${exit.code}`
  if (exit.kind === 'signalled') return `signal ${exit.signal}`
  return 'reason' in exit ? `${exit.kind}: ${exit.reason}` : exit.kind
}
