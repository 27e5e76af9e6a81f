// The rules that a history must obey. They are pure, so that checks.test.ts can break each one.
import { AppendHistory } from '../support/append-history.ts'
import { describe, isOk, type Operation } from './history.ts'
import type { Mark } from './marks.ts'

export interface Violation {
  readonly kind: string
  readonly text: string
}

type Violations = Generator<Violation, void>

/** The versions of a file that does not exist, and of one whose contents nobody wrote. */
export const MISSING = 0
export const TORN = -1

/** Checks that reads are linearizable, for keys that each have one writer of increasing versions. */
export function* checkVersions(writes: readonly Operation[], reads: readonly Operation<number>[]): Violations {
  for (const [key, ownReads] of Map.groupBy(reads.filter(isOk), (read) => read.key)) {
    const ownWrites = writes.filter((write) => write.key === key)
    const known = [...ownWrites.filter(isOk), ...ownReads.map(({ endMs, result }) => ({ endMs, version: result }))]
    for (const read of ownReads) {
      const text = `${describe(read)} found version ${read.result}`
      const source = ownWrites.find(({ version, startMs }) => version === read.result && startMs < read.endMs)
      const newer = known.findLast(({ version, endMs }) => version! > read.result! && endMs < read.startMs)
      if (!source && read.result !== MISSING) yield { kind: 'torn-file', text }
      else if (source?.outcome === 'refused') yield { kind: 'refused-but-applied', text: describe(source) }
      else if (newer && source?.outcome !== 'unknown')
        yield { kind: source ? 'stale-file' : 'lost-file', text: `${text} after ${newer.version}` }
    }
  }
}

/** Checks that a collection holds the key of each acknowledged write once, and otherwise only those of unknown ones. */
export function* checkTokens(writes: readonly Operation[], tokens: readonly string[]): Violations {
  const found = Map.groupBy(tokens, (token) => token)
  for (const write of writes) {
    const count = found.get(write.key)?.length ?? 0
    found.delete(write.key)
    if (count > 1) yield { kind: 'applied-twice', text: describe(write) }
    if (count === 0 && isOk(write)) yield { kind: 'lost-write', text: describe(write) }
    if (count > 0 && write.outcome === 'refused') yield { kind: 'refused-but-applied', text: describe(write) }
  }
  for (const token of found.keys()) yield { kind: 'never-written', text: JSON.stringify(token.slice(0, 80)) }
}

/** Checks that the lines of each machine's appends are in the order in which it wrote them. */
export function* checkOrder(appends: readonly Operation[], lines: readonly string[]): Violations {
  const present = new Set(lines)
  const stored = appends.filter(({ key }) => present.has(key))
  for (const [machine, own] of Map.groupBy(stored, (append) => append.machine)) {
    const expected = new AppendHistory()
    for (const append of own) {
      if (isOk(append)) expected.acknowledged.push(append.key)
      else expected.addUncertain(append.key)
    }
    const keys = new Set(own.map(({ key }) => key))
    if (!expected.allows([...present].filter((line) => keys.has(line))))
      yield { kind: 'reordered', text: `the appends of ${machine}` }
  }
}

/** Checks that each read of a growing list saw a prefix of its final value, with all that was known by then. */
export function* checkPrefixes(
  writes: readonly Operation[],
  reads: readonly Operation<readonly string[]>[],
  final: readonly string[],
): Violations {
  const known = [
    ...reads.filter(isOk).map(({ endMs, result }) => ({ endMs, length: result!.length })),
    ...writes.filter(isOk).map(({ endMs, key }) => ({ endMs, length: final.indexOf(key) + 1 })),
  ]
  for (const read of reads.filter(isOk)) {
    const tokens = read.result!
    if (tokens.some((token, at) => token !== final[at])) yield { kind: 'forked-read', text: describe(read) }
    if (known.some(({ endMs, length }) => endMs < read.startMs && length > tokens.length))
      yield { kind: 'stale-object', text: describe(read) }
  }
}

/** What a client found, and the values that would have been right. */
export interface Observation {
  readonly found: string
  readonly allowed: readonly string[]
}

export function* checkObservations(kind: string, observations: readonly Operation<Observation>[]): Violations {
  for (const observation of observations.filter(isOk)) {
    const { found, allowed } = observation.result!
    if (!allowed.includes(found))
      yield { kind, text: `${describe(observation)}: ${JSON.stringify({ found, allowed })}` }
  }
}

/** Checks that no attempt of a unit starts twice, or runs after a later one has started. */
export function* checkAttempts(marks: readonly Mark[]): Violations {
  const latest = new Map<string, number>()
  for (const { unit, attempt, event } of marks) {
    const last = latest.get(unit) ?? 0
    if (attempt < last || (attempt === last && event === 'start'))
      yield { kind: 'ran-twice', text: `${event} of ${unit} in attempt ${attempt}, after attempt ${last} had started` }
    latest.set(unit, Math.max(last, attempt))
  }
}

/** Checks that at most `countMax` attempts were ever between their first and last marks. */
export function* checkConcurrency(marks: readonly Mark[], countMax: number): Violations {
  const names = marks.map(({ unit, attempt }) => `${unit}#${attempt}`)
  const running = new Set<string>()
  for (const [at, name] of names.entries()) {
    if (!running.has(name) && running.size >= countMax)
      yield { kind: 'too-many-at-once', text: `${name} started beside ${[...running].join(' and ')}` }
    running.add(name)
    if (names.lastIndexOf(name) === at) running.delete(name)
  }
}

/** Checks that a command printed all of its output, or a beginning of it and then failed. */
export function* checkOutput(name: string, status: number, stdout: string, expected: string): Violations {
  const text = `${name} exited with ${status} after ${stdout.length} of ${expected.length} bytes`
  if (!expected.startsWith(stdout)) yield { kind: 'wrong-output', text }
  else if (status === 0 && stdout !== expected) yield { kind: 'truncated-output', text }
}

/** Checks that the files which certainly existed at one time never numbered more than `countMax`. */
export function* checkStorage(
  writes: readonly Operation[],
  removals: readonly Operation[],
  countMax: number,
): Violations {
  const stored = writes.filter(isOk)
  for (const write of stored) {
    const removed = new Set(removals.filter(({ startMs }) => startMs < write.endMs).map(({ key }) => key))
    const count = stored.filter(({ key, endMs }) => endMs <= write.endMs && !removed.has(key)).length
    if (count > countMax) yield { kind: 'over-quota', text: `${describe(write)} made ${count} files` }
  }
}

/** Errors that no outage explains: they admit a bug, or blame the user, the data or the version. */
const MISLEADING = /^(INTERNAL|USAGE|DENIED|NOT_MEMBER)$|OUTDATED|UNSUPPORTED|CORRUPT|DAMAGED|MALFORMED/

export function* checkErrors(operations: readonly Operation[]): Violations {
  for (const operation of operations)
    if (MISLEADING.test(operation.code ?? '')) yield { kind: 'wrong-error', text: describe(operation) }
}

const PLAIN_WRITES = ['append', 'file.write', 's3.write', 'job.submit']
/** Shorter than the timeouts of those writes. A later failure may only mean that the host is slow. */
const PROMPT_MS = 3_000

/** Checks that no write on another machine was turned down during the clean restart of one. */
export function* checkBystanders(operations: readonly Operation[], restarted: string): Violations {
  for (const write of operations.filter(({ kind, machine }) => PLAIN_WRITES.includes(kind) && machine !== restarted))
    if (!isOk(write) && write.endMs - write.startMs < PROMPT_MS)
      yield { kind: 'disturbed', text: `${describe(write)} failed while ${restarted} restarted` }
}

export function* checkLog(machine: string, log: string): Violations {
  for (const line of log.split('\n'))
    if (line.includes('uncaught error')) yield { kind: 'uncaught-error', text: `${machine}: ${line}` }
}
