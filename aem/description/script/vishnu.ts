import { nearest } from '../../../overlay/index.ts'
import type { Draft, Origin } from '../draft.ts'
import { quote, type Template } from '../shell.ts'
import { exports, EMPTY_BATCH, type Batch } from './batch.ts'
import type { Directive } from './directives.ts'
import { readMail } from './mail.ts'
import { vishnuSeconds } from '../batch-time.ts'

interface Line {
  readonly value: string
  readonly origin: Origin
}

/** Directives that are ignored, with their warnings. */
const NOTES: Readonly<Record<string, string>> = {
  group: 'ignored; there are no groups, and a job belongs to the member who submits it',
  queue: 'ignored; choose a queue with --queue, or nodes with `#ROOST where: ...`',
}

const KNOWN = [
  ...['job_name', 'working_dir', 'output', 'error', 'wallclocklimit', 'cput', 'memory'],
  ...['nb_cpu', 'nbnodesandcpupernode', 'mailnotification', 'mailnotify_user', 'notify_user'],
  ...Object.keys(NOTES),
]

/**
 * Translates VISHNU's generic directives, `#% vishnu_NAME=VALUE`. Names are case-insensitive, and the last occurrence
 * wins.
 */
export function readVishnu(directives: readonly Directive[], draft: Draft): Batch {
  if (directives.length === 0) return EMPTY_BATCH
  const lines = new Map(directives.map((directive) => readLine(directive, draft)))
  for (const [name, { origin }] of lines) if (Object.hasOwn(NOTES, name)) draft.note(origin, NOTES[name]!)
  const workdir = lines.get('working_dir')
  if (workdir) draft.set(['workdir'], workdir.value, workdir.origin)
  const name = lines.get('job_name')
  if (name) draft.set(['name'], name.value, name.origin)
  readMail(draft, { of: lines.get('mailnotification'), to: lines.get('notify_user') ?? lines.get('mailnotify_user') })
  readResources(lines, draft)
  const file = (which: 'output' | 'error'): Template | undefined => {
    const line = lines.get(which)
    return line && [line.value]
  }
  const [output, error] = [file('output'), file('error')]
  return {
    streams: { ...(output && { output }), ...(error && { error }) },
    origins: { output: lines.get('output')?.origin, error: lines.get('error')?.origin },
    before: [ENVIRONMENT, ...cpuLimit(lines, draft)],
  }
}

/**
 * Sets VISHNU's variables. The node file lists only this machine, once per core, because each node runs the script
 * separately.
 */
const ENVIRONMENT = [
  exports({
    VISHNU_BATCHJOB_ID: '"$ROOST_JOB"',
    VISHNU_BATCHJOB_NAME: '"$ROOST_JOB_NAME"',
    VISHNU_BATCHJOB_NUM_NODES: '"$ROOST_COUNT"',
    VISHNU_BATCHJOB_NODEFILE: '"$TMPDIR/nodes"',
  }),
  'i=0; while [ $i -lt "$ROOST_CORES" ]; do uname -n; i=$((i + 1)); done >"$VISHNU_BATCHJOB_NODEFILE"',
].join('\n')

function readLine({ text, origin }: Directive, draft: Draft): [string, Line] {
  const [, written = '', value] = /^vishnu_(\w*)\s*=(.*)$/i.exec(text)?.map((part) => part.trim()) ?? []
  const named = { ...origin, name: `vishnu_${written}` }
  if (value === undefined) throw draft.fault(origin, 'expected a line `#% vishnu_NAME=VALUE`')
  const name = written.toLowerCase()
  if (!KNOWN.includes(name)) {
    const guess = nearest(name, KNOWN)
    throw draft.fault(named, 'unknown directive', {
      hint: guess === undefined ? `valid directives are ${KNOWN.join(', ')}` : `did you mean \`vishnu_${guess}\`?`,
    })
  }
  const unquoted = /^(["'])(.*)\1$/.exec(value)?.[2] ?? value
  if (unquoted === '') throw draft.fault(named, 'expected a value after `=`')
  return [name, { value: unquoted, origin: named }]
}

function readResources(lines: ReadonlyMap<string, Line>, draft: Draft): void {
  const cpu = lines.get('nb_cpu')
  if (cpu) draft.set(['cores'], countIn(cpu, draft), cpu.origin)
  const both = lines.get('nbnodesandcpupernode')
  if (both) {
    const [nodes, cores, more] = both.value.split(':')
    if (cores === undefined || more !== undefined) throw draft.fault(both.origin, 'expected `NODES:CORES`')
    draft.set(['nodes'], countIn({ ...both, value: nodes! }, draft), both.origin)
    draft.set(['cores'], countIn({ ...both, value: cores }, draft), both.origin)
    if (nodes !== '1') draft.note(both.origin, 'the script runs once on each node')
  }
  const memory = lines.get('memory')
  if (memory) draft.set(['memory'], countIn(memory, draft) * 2 ** 20, memory.origin)
  const time = lines.get('wallclocklimit')
  if (time) draft.set(['limits', 'time'], secondsIn(time, draft), time.origin)
}

function cpuLimit(lines: ReadonlyMap<string, Line>, draft: Draft): string[] {
  const line = lines.get('cput')
  if (!line) return []
  draft.note(line.origin, 'the limit applies to each process separately')
  return [`ulimit -t ${quote(String(secondsIn(line, draft)))}`]
}

function countIn({ value, origin }: Line, draft: Draft): number {
  if (!/^\d{1,9}$/.test(value)) throw draft.fault(origin, 'expected a whole number')
  return Number(value)
}

function secondsIn({ value, origin }: Line, draft: Draft): number {
  const seconds = vishnuSeconds(value)
  if (seconds === undefined) throw draft.fault(origin, 'expected a time as `HH:MM:SS`')
  return seconds
}
