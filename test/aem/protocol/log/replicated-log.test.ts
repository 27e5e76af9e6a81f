import { expect, test } from 'vitest'
import { inAppends } from '../../../../aem/protocol/log/replicated-log.ts'
import { JobBoard, type BoardCommand, type JobEvent } from '../../../../aem/protocol/index.ts'
import { BoardStore } from '../../../../aem/protocol/log/replicated-store.ts'

const HOME = '12D3KooWJ2sZ9LSRm3Hnkhome11111111111111111111111111'
const OTHER = '12D3KooWJ2sZ9LSRm3Hnkother1111111111111111111111111'
const STRANGER = '12D3KooWJ2sZ9LSRm3Hnkstranger1111111111111111111111'
const JOB = '0123456789abcdefghjkmnpqrs'

const mandate = { home: HOME, holders: [HOME, OTHER], signature: new Uint8Array(64) }

/** A founded board, and who applies commands to it, each at the next place of the group's log. */
function founded(): { board: JobBoard; apply: (peer: string, command: BoardCommand) => number } {
  const board = new JobBoard()
  let index = 0
  const apply = (peer: string, command: BoardCommand): number =>
    board.apply(board.command(structuredClone(command), 'command'), { peer, index: ++index, atMs: 0 }).epoch
  apply(HOME, { type: 'found', mandate })
  return { board, apply }
}

function event(number: number, reason = `event ${number}`): JobEvent {
  return { type: 'queued', number, atMs: 1, reason }
}

function append(epoch: number, serial: number, ...events: JobEvent[]): BoardCommand {
  return { type: 'append', epoch, serial, jobId: JOB, events }
}

test('only a home founds its board, and only whom it named holds it', () => {
  const { board, apply } = founded()
  expect(() => apply(STRANGER, { type: 'found', mandate: { ...mandate, home: STRANGER } })).toThrow('only its home')
  expect(() => new JobBoard().apply({ type: 'found', mandate }, { peer: OTHER, index: 1, atMs: 0 })).toThrow(
    'by its home',
  )
  expect(() => apply(STRANGER, { type: 'lead' })).toThrow('may not hold')
  apply(OTHER, { type: 'lead' })
  expect(board.head).toMatchObject({ holder: OTHER, mandate: { home: HOME } })
})

test('who was taken over can write nothing more, whatever he believes', () => {
  const { board, apply } = founded()
  const first = apply(HOME, { type: 'lead' })
  apply(HOME, append(first, 1, event(1)))
  const second = apply(OTHER, { type: 'lead' })
  expect(second).toBeGreaterThan(first)
  const late = [append(first, 2, event(2)), { type: 'remove', epoch: first, jobId: JOB } as const]
  for (const command of late)
    expect(() => apply(HOME, command)).toThrow(expect.objectContaining({ code: 'CONTROLLER_SUPERSEDED' }))
  expect(() => apply(HOME, append(second, 2, event(2)))).toThrow('holds this board')
  apply(OTHER, append(second, 1, event(2)))
  expect(board.log(JOB, 1)).toEqual([event(1), event(2)])
})

test('a holder that was not told that its word landed says another in its place, and the first cannot come back', () => {
  const { board, apply } = founded()
  const epoch = apply(HOME, { type: 'lead' })
  apply(HOME, append(epoch, 1, event(1)))
  apply(HOME, append(epoch, 2, event(2, 'landed, but nobody knows')))
  apply(HOME, append(epoch, 3, event(2, 'said instead')))
  expect(() => apply(HOME, append(epoch, 2, event(2, 'landed, but nobody knows')))).toThrow('later word')
  expect(board.log(JOB, 2)).toEqual([event(2, 'said instead')])
  // What an earlier holder wrote is decided.
  const next = apply(OTHER, { type: 'lead' })
  expect(() => apply(OTHER, append(next, 1, event(2, 'undone')))).toThrow('does not follow')
  expect(() => apply(OTHER, append(next, 1, event(4)))).toThrow('does not follow')
  expect(() => apply(OTHER, append(next, 1, event(3), event(5)))).toThrow('does not follow')
})

test('what was written at once is replaced as a whole, and nothing before it', () => {
  const { board, apply } = founded()
  const epoch = apply(HOME, { type: 'lead' })
  apply(HOME, append(epoch, 1, event(1), event(2)))
  apply(HOME, append(epoch, 2, event(3), event(4), event(5)))
  expect(() => apply(HOME, append(epoch, 3, event(4, 'a part of it')))).toThrow('does not follow')
  expect(() => apply(HOME, append(epoch, 3, event(2, 'more than that')))).toThrow('does not follow')
  apply(HOME, append(epoch, 3, event(3, 'said instead')))
  expect(board.log(JOB, 1)).toEqual([event(1), event(2), event(3, 'said instead')])
  apply(HOME, append(epoch, 4, event(4)))
  expect(board.log(JOB, 4)).toEqual([event(4)])
})

test('a board that was restored from a snapshot goes on as the one that it was taken of', () => {
  const { board, apply } = founded()
  const epoch = apply(HOME, { type: 'lead' })
  for (let number = 1; number <= 12; number++) apply(HOME, append(epoch, number, event(number)))
  const homes: string[] = []
  const removed: unknown[] = []
  const copy = new JobBoard({
    onHome: (home) => void homes.push(home),
    onRemoved: (...said) => void removed.push(said),
  })
  const take = copy.restore()
  for (const chunk of board.snapshot()) take(structuredClone(chunk))
  expect(homes).toContain(HOME)
  expect(copy.head).toEqual(board.head)
  expect(copy.log(JOB, 1)).toEqual(board.log(JOB, 1))
  for (const one of [board, copy]) one.apply(append(epoch, 13, event(13)), { peer: HOME, index: 20, atMs: 0 })
  expect(copy.log(JOB, 12)).toEqual(board.log(JOB, 12))
  copy.apply({ type: 'remove', epoch, jobId: JOB }, { peer: HOME, index: 21, atMs: 0 })
  expect([copy.jobs(), copy.log(JOB, 1), removed]).toEqual([[], [], [[JOB, board.log(JOB, 1), HOME]]])
})

test('a whole log goes onto a board in few pieces, each small enough for one command', () => {
  const { board, apply } = founded()
  const epoch = apply(HOME, { type: 'lead' })
  const events = Array.from({ length: 40 }, (_, element) => ({ element, event: event(1, 'x'.repeat(500)) }))
  const long = (number: number): JobEvent => ({ type: 'elements', number, atMs: 1, events }) as JobEvent
  const log = [...Array.from({ length: 40 }, (_, index) => event(index + 1)), long(41), long(42), event(43)]
  const pieces = [...inAppends(log)]
  expect(pieces.map(({ length }) => length)).toEqual([16, 16, 9, 2])
  for (const [index, piece] of pieces.entries()) apply(HOME, append(epoch, index + 1, ...piece))
  expect(board.log(JOB, 1)).toEqual(log)
  expect([...inAppends([])]).toEqual([])
})

test('many jobs are removed by few commands, and one that comes again meanwhile stays', async () => {
  const { board, apply } = founded()
  const epoch = apply(HOME, { type: 'lead' })
  let removalsCount = 0
  const execute = async (command: BoardCommand): Promise<{ epoch: number }> => {
    if (command.type === 'remove') removalsCount++
    return { epoch: apply(HOME, command) }
  }
  const store = new BoardStore(board, { execute, read: async () => board.read() }, { epoch, onSuperseded() {} })
  const ids = Array.from({ length: 300 }, (_, index) => `${JOB.slice(3)}${100 + index}`)
  for (const id of ids) await store.append(id, [event(1), event(2)])
  await Promise.all([...ids.map((id) => store.remove(id)), store.append(ids.at(-1)!, [event(1, 'again')])])
  expect(removalsCount).toBe(2)
  expect(board.jobs().map((id) => board.log(id, 1))).toEqual([[event(1, 'again')]])
})
