import { expect, test } from 'vitest'
import { inAppends } from '../../../../aem/protocol/log/replicated-log.ts'
import { ReplicatedJobLog, type LogCommand, type JobEvent } from '../../../../aem/protocol/index.ts'
import { ReplicatedJobStore } from '../../../../aem/protocol/log/replicated-store.ts'

const ORIGIN = '12D3KooWJ2sZ9LSRm3Hnkhome11111111111111111111111111'
const OTHER = '12D3KooWJ2sZ9LSRm3Hnkother1111111111111111111111111'
const OUTSIDER = '12D3KooWJ2sZ9LSRm3Hnkstranger1111111111111111111111'
const JOB = '0123456789abcdefghjkmnpqrs'

const delegation = { home: ORIGIN, holders: [ORIGIN, OTHER], signature: new Uint8Array(64) }

/** Creates a job log and a function that applies commands to it at consecutive indexes. */
function createdLog(): { jobLog: ReplicatedJobLog; apply: (peer: string, command: LogCommand) => number } {
  const jobLog = new ReplicatedJobLog()
  let index = 0
  const apply = (peer: string, command: LogCommand): number =>
    jobLog.apply(jobLog.command(structuredClone(command), 'command'), { peer, index: ++index, atMs: 0 }).epoch
  apply(ORIGIN, { type: 'found', mandate: delegation })
  return { jobLog, apply }
}

function event(number: number, reason = `event ${number}`): JobEvent {
  return { type: 'queued', number, atMs: 1, reason }
}

function append(epoch: number, serial: number, ...events: JobEvent[]): LogCommand {
  return { type: 'append', epoch, serial, jobId: JOB, events }
}

test('only the submit node can create its log, and only delegated nodes can lead it', () => {
  const { jobLog, apply } = createdLog()
  expect(() => apply(OUTSIDER, { type: 'found', mandate: { ...delegation, home: OUTSIDER } })).toThrow(
    'may change the replicas',
  )
  expect(() =>
    new ReplicatedJobLog().apply({ type: 'found', mandate: delegation }, { peer: OTHER, index: 1, atMs: 0 }),
  ).toThrow('may create its job log')
  expect(() => apply(OUTSIDER, { type: 'lead' })).toThrow('may not lead')
  apply(OTHER, { type: 'lead' })
  expect(jobLog.head).toMatchObject({ holder: OTHER, mandate: { home: ORIGIN } })
})

const link = { signer: OTHER, holders: [ORIGIN, OTHER, OUTSIDER], signature: new Uint8Array(64).fill(1) }
const extend = (epoch: number, extensions = [link]): LogCommand => ({
  type: 'extend',
  epoch,
  signature: delegation.signature,
  extensions,
})
const failure = (code: string) => expect.objectContaining({ code })

test('only the current leader extends the delegation, and a node that it names may then lead', () => {
  const { jobLog, apply } = createdLog()
  const former = apply(OTHER, { type: 'lead' })
  const epoch = apply(OTHER, { type: 'lead' })
  expect(() => apply(OTHER, extend(former))).toThrow(failure('CONTROLLER_SUPERSEDED'))
  expect(() => apply(OUTSIDER, extend(epoch))).toThrow(failure('CONTROLLER_SUPERSEDED'))
  expect(() => apply(OTHER, extend(epoch, []))).toThrow(failure('DENIED'))
  apply(OTHER, extend(epoch))
  apply(OUTSIDER, { type: 'lead' })
  expect(jobLog.head).toMatchObject({ holder: OUTSIDER, mandate: { ...delegation, extensions: [link] } })
})

test('a leader cannot extend a delegation that the submit node has replaced or withdrawn', () => {
  const { apply } = createdLog()
  const epoch = apply(OTHER, { type: 'lead' })
  apply(ORIGIN, { type: 'found', mandate: { ...delegation, signature: new Uint8Array(64).fill(2) } })
  expect(() => apply(OTHER, extend(epoch))).toThrow(failure('CONFLICT'))
  apply(ORIGIN, { type: 'found', mandate: { ...delegation, holders: [ORIGIN] } })
  expect(() => apply(OTHER, extend(epoch))).toThrow(failure('DENIED'))
})

test('the submit node drops only a chain that it has seen', () => {
  const { jobLog, apply } = createdLog()
  apply(OTHER, extend(apply(OTHER, { type: 'lead' })))
  const found = { type: 'found', mandate: delegation } as const
  expect(() => apply(ORIGIN, found)).toThrow(failure('CONFLICT'))
  expect(() => apply(ORIGIN, { ...found, replaces: delegation.signature })).toThrow(failure('CONFLICT'))
  apply(ORIGIN, { ...found, replaces: link.signature })
  const copy = new ReplicatedJobLog()
  const take = copy.restore()
  for (const chunk of jobLog.snapshot()) take(structuredClone(chunk))
  expect(copy.head!.mandate).toEqual(delegation)
})

test('a replaced leader cannot write', () => {
  const { jobLog, apply } = createdLog()
  const first = apply(ORIGIN, { type: 'lead' })
  apply(ORIGIN, append(first, 1, event(1)))
  const second = apply(OTHER, { type: 'lead' })
  expect(second).toBeGreaterThan(first)
  const late = [append(first, 2, event(2)), { type: 'remove', epoch: first, jobId: JOB } as const]
  for (const command of late)
    expect(() => apply(ORIGIN, command)).toThrow(expect.objectContaining({ code: 'CONTROLLER_SUPERSEDED' }))
  expect(() => apply(ORIGIN, append(second, 2, event(2)))).toThrow('leads this job log')
  apply(OTHER, append(second, 1, event(2)))
  expect(jobLog.log(JOB, 1)).toEqual([event(1), event(2)])
})

test('a leader can overwrite an unacknowledged append, which then cannot be replayed', () => {
  const { jobLog, apply } = createdLog()
  const epoch = apply(ORIGIN, { type: 'lead' })
  apply(ORIGIN, append(epoch, 1, event(1)))
  apply(ORIGIN, append(epoch, 2, event(2, 'committed but not acknowledged')))
  apply(ORIGIN, append(epoch, 3, event(2, 'replacement')))
  expect(() => apply(ORIGIN, append(epoch, 2, event(2, 'committed but not acknowledged')))).toThrow('stale append')
  expect(jobLog.log(JOB, 2)).toEqual([event(2, 'replacement')])
  // Events written by an earlier leader are final.
  const next = apply(OTHER, { type: 'lead' })
  expect(() => apply(OTHER, append(next, 1, event(2, 'undone')))).toThrow('does not follow')
  expect(() => apply(OTHER, append(next, 1, event(4)))).toThrow('does not follow')
  expect(() => apply(OTHER, append(next, 1, event(3), event(5)))).toThrow('does not follow')
})

test('an overwrite must replace exactly the last append', () => {
  const { jobLog, apply } = createdLog()
  const epoch = apply(ORIGIN, { type: 'lead' })
  apply(ORIGIN, append(epoch, 1, event(1), event(2)))
  apply(ORIGIN, append(epoch, 2, event(3), event(4), event(5)))
  expect(() => apply(ORIGIN, append(epoch, 3, event(4, 'a part of it')))).toThrow('does not follow')
  expect(() => apply(ORIGIN, append(epoch, 3, event(2, 'more than that')))).toThrow('does not follow')
  apply(ORIGIN, append(epoch, 3, event(3, 'replacement')))
  expect(jobLog.log(JOB, 1)).toEqual([event(1), event(2), event(3, 'replacement')])
  apply(ORIGIN, append(epoch, 4, event(4)))
  expect(jobLog.log(JOB, 4)).toEqual([event(4)])
})

test('a log restored from a snapshot behaves like the original', () => {
  const { jobLog, apply } = createdLog()
  const epoch = apply(ORIGIN, { type: 'lead' })
  for (let number = 1; number <= 12; number++) apply(ORIGIN, append(epoch, number, event(number)))
  const origins: string[] = []
  const removed: unknown[] = []
  const copy = new ReplicatedJobLog({
    onOrigin: (origin) => void origins.push(origin),
    onRemoved: (...args) => void removed.push(args),
  })
  const take = copy.restore()
  for (const chunk of jobLog.snapshot()) take(structuredClone(chunk))
  expect(origins).toContain(ORIGIN)
  expect(copy.head).toEqual(jobLog.head)
  expect(copy.log(JOB, 1)).toEqual(jobLog.log(JOB, 1))
  for (const one of [jobLog, copy]) one.apply(append(epoch, 13, event(13)), { peer: ORIGIN, index: 20, atMs: 0 })
  expect(copy.log(JOB, 12)).toEqual(jobLog.log(JOB, 12))
  copy.apply({ type: 'remove', epoch, jobId: JOB }, { peer: ORIGIN, index: 21, atMs: 0 })
  expect([copy.jobs(), copy.log(JOB, 1), removed]).toEqual([[], [], [[JOB, jobLog.log(JOB, 1)]]])
})

test('a long log is split into a few appends that each fit in one command', () => {
  const { jobLog, apply } = createdLog()
  const epoch = apply(ORIGIN, { type: 'lead' })
  const events = Array.from({ length: 40 }, (_, element) => ({ element, event: event(1, 'x'.repeat(500)) }))
  const long = (number: number): JobEvent => ({ type: 'elements', number, atMs: 1, events }) as JobEvent
  const log = [...Array.from({ length: 40 }, (_, index) => event(index + 1)), long(41), long(42), event(43)]
  const pieces = [...inAppends(log)]
  expect(pieces.map(({ length }) => length)).toEqual([16, 16, 9, 2])
  for (const [index, piece] of pieces.entries()) apply(ORIGIN, append(epoch, index + 1, ...piece))
  expect(jobLog.log(JOB, 1)).toEqual(log)
  expect([...inAppends([])]).toEqual([])
})

test('removals are batched, and a job that is re-added in the meantime survives', async () => {
  const { jobLog, apply } = createdLog()
  const epoch = apply(ORIGIN, { type: 'lead' })
  let removalsCount = 0
  const execute = async (command: LogCommand): Promise<{ epoch: number }> => {
    if (command.type === 'remove') removalsCount++
    return { epoch: apply(ORIGIN, command) }
  }
  const store = new ReplicatedJobStore(
    jobLog,
    { execute, read: async () => jobLog.read() },
    { epoch, onSuperseded() {} },
  )
  const ids = Array.from({ length: 300 }, (_, index) => `${JOB.slice(3)}${100 + index}`)
  for (const id of ids) await store.append(id, [event(1), event(2)])
  await Promise.all([...ids.map((id) => store.remove(id)), store.append(ids.at(-1)!, [event(1, 'again')])])
  expect(removalsCount).toBe(2)
  expect(jobLog.jobs().map((id) => jobLog.log(id, 1))).toEqual([[event(1, 'again')]])
})

test('a compacted log can be moved in, compacted again and restored', () => {
  const { jobLog, apply } = createdLog()
  const epoch = apply(ORIGIN, { type: 'lead' })
  const snapshot = { attempt: 1, size: 1, units: [] }
  const compacted = (number: number, keptFrom: number): JobEvent => ({
    type: 'compacted',
    number,
    atMs: 1,
    keptFrom,
    snapshot,
  })
  const moved = [event(1), compacted(50, 20), event(51), compacted(52, 50), event(53), compacted(54, 52)]
  for (const [at, events] of [...inAppends(moved)].entries()) apply(ORIGIN, append(epoch, at + 1, ...events))
  const restored = jobLog.blank()
  const take = restored.restore()
  for (const chunk of jobLog.snapshot()) take(chunk)
  for (const log of [jobLog, restored]) {
    expect(log.log(JOB, 1).map(({ number }) => number)).toEqual([1, 52, 53, 54])
    expect(log.log(JOB, 7, 2).map(({ number }) => number)).toEqual([52, 53])
  }
})
