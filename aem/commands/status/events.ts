import { spawn } from 'node:child_process'
import { shellCommand } from '../../../lib/common/shell/index.ts'
import { once } from 'node:events'
import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime, printableLine, timeText } from '../../../lib/terminal/index.ts'
import { eventText, type JobEvent } from '../../protocol/index.ts'
import { jobEvents, jobName, loadNames, shortId, usageText, type Names } from '../../client/index.ts'

export interface EventsOptions {
  readonly follow?: true
  readonly from: number
  /** Comma-separated names. Only custom events with one of these names are printed. */
  readonly name?: string
  /** A shell command to run for each printed event. */
  readonly exec?: string
}

/** `roost job events JOB`: prints one line per event. With `--json`, each line is the event as recorded in the job log. */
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
  const [shell = '', ...words] = shellCommand(command)
  const child = spawn(shell, words, {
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
  return `${timeText(event.atMs)}  ${event.type.padEnd(12)}  ${printableLine(describeEvent(event, names))}`
}

/** Describes an event in one line. */
export function describeEvent(event: JobEvent, { node, members }: Names): string {
  const text = eventText(event, { node, member: (id) => members.short(id), job: shortId, usage: usageText })
  // A sent event holds the user's own text.
  return event.type === 'sent' ? text : inLocalTime(text)
}
