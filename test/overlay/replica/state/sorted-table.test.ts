import fc from 'fast-check'
import { expect, test } from 'vitest'
import { shape } from '../../../../overlay/index.ts'
import { SortedTable, type DefinedValue } from '../../../../overlay/replica/index.ts'

/** So many that nodes are split and go again. */
const KEY_COUNT = 2_000
const key = (number: number): string => String(number).padStart(4, '0')
const steps = fc.array(
  fc.oneof(
    fc.record({ do: fc.constant('fill' as const), from: fc.nat(KEY_COUNT), count: fc.nat(400) }),
    fc.record({ do: fc.constant('clear' as const), from: fc.nat(KEY_COUNT), count: fc.nat(600) }),
    fc.record({ do: fc.constant('begin' as const) }),
    fc.record({ do: fc.constant('draw' as const) }),
  ),
  { maxLength: 25 },
)

/** What the table is to be. */
const sorted = (model: ReadonlyMap<string, number>): [string, number][] =>
  [...model].sort(([one], [other]) => (one < other ? -1 : 1))

test('law: it is a table in the order of its keys, and a snapshot has it as it was, whatever changes while it is drawn', () => {
  fc.assert(
    fc.property(steps, fc.nat(KEY_COUNT), (taken, from) => {
      const table = new SortedTable(shape.integer())
      const model = new Map<string, number>()
      const drawings: { expected: unknown; chunks: DefinedValue[]; drawing: Iterator<DefinedValue, void> }[] = []
      for (const [number, step] of taken.entries()) {
        if (step.do === 'begin') drawings.push({ expected: sorted(model), chunks: [], drawing: table.snapshot() })
        else if (step.do === 'draw') {
          for (const { drawing: iterator, chunks } of drawings) {
            const { value, done } = iterator.next()
            if (!done) chunks.push(value)
          }
        } else
          for (let at = step.from; at < Math.min(step.from + step.count, KEY_COUNT); at++)
            if (step.do === 'fill') {
              // Every other way round, so that nodes are split in the middle and at their ends.
              const one = key(number % 2 === 0 ? at : KEY_COUNT - at)
              table.set(one, number)
              model.set(one, number)
            } else expect(table.delete(key(at))).toBe(model.delete(key(at)))
      }
      expect(table.size).toBe(model.size)
      expect([...table.entriesFrom('')]).toEqual(sorted(model))
      expect([...table.entriesFrom(key(from))]).toEqual(sorted(model).filter(([one]) => one >= key(from)))
      expect(table.get(key(from))).toBe(model.get(key(from)))
      for (const { expected, chunks, drawing: iterator } of drawings) {
        for (let next = iterator.next(); !next.done; next = iterator.next()) chunks.push(next.value)
        const restored = new SortedTable(shape.integer())
        const take = restored.restore()
        for (const chunk of chunks) take(chunk)
        expect([...restored.entriesFrom('')]).toEqual(expected)
      }
    }),
    { numRuns: 200 },
  )
})

test('law: a clone and its table go their own ways, and what each has of its own is enough to make it of the other', () => {
  fc.assert(
    fc.property(fc.array(steps, { maxLength: 6 }), (lives) => {
      const tables = [{ table: new SortedTable(shape.integer()), model: new Map<string, number>() }]
      for (const [generation, taken] of lives.entries()) {
        const { table, model } = tables[generation % tables.length]!
        tables.push({ table: table.clone(), model: new Map(model) })
        for (const step of taken)
          if (step.do === 'fill' || step.do === 'clear')
            for (let at = step.from; at < Math.min(step.from + step.count, KEY_COUNT); at++)
              if (step.do === 'fill') {
                table.set(key(at), generation)
                model.set(key(at), generation)
              } else expect(table.delete(key(at))).toBe(model.delete(key(at)))
      }
      for (const { table, model } of tables) {
        expect([table.size, ...table.entriesFrom('')]).toEqual([model.size, ...sorted(model)])
        for (const other of tables) {
          const made = other.table.clone()
          const change = made.change()
          for (const chunk of table.changesFrom(other.table)) change(chunk)
          expect([...made.entriesFrom('')]).toEqual(sorted(model))
        }
      }
    }),
    { numRuns: 30 },
  )
})

test('changes between a table and its clone are few where few rows are others', () => {
  const table = new SortedTable(shape.integer())
  for (let at = 0; at < 50_000; at++) table.set(String(at), 0)
  const clone = table.clone()
  table.set('70', 1)
  table.delete('40000')
  table.set('x', 1)
  expect([...table.changesFrom(clone)]).toEqual([[['40000'], ['70', 1], ['x', 1]]])
  expect([...clone.changesFrom(table)]).toEqual([[['x'], ['40000', 0], ['70', 0]]])
})
