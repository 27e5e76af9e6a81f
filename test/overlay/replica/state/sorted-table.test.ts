import fc from 'fast-check'
import { expect, test } from 'vitest'
import { shape } from '../../../../overlay/index.ts'
import { SortedTable, type DefinedValue } from '../../../../overlay/replica/index.ts'

/** Enough keys for tree nodes to be split and removed. */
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

/** Returns the entries that the table is expected to have. */
const sorted = (model: ReadonlyMap<string, number>): [string, number][] =>
  [...model].sort(([one], [other]) => (one < other ? -1 : 1))

test('property: behaves like a sorted map, and snapshots are isolated from later changes', () => {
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
              // Alternate the direction, so that tree nodes split both in the middle and at their ends.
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

test('property: clones are independent, and a diff transforms one into another', () => {
  fc.assert(
    fc.property(fc.array(steps, { maxLength: 6 }), (generations) => {
      const tables = [{ table: new SortedTable(shape.integer()), model: new Map<string, number>() }]
      for (const [generation, taken] of generations.entries()) {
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

test('the diff between a table and its clone contains only the changed rows', () => {
  const table = new SortedTable(shape.integer())
  for (let at = 0; at < 50_000; at++) table.set(String(at), 0)
  const clone = table.clone()
  table.set('70', 1)
  table.delete('40000')
  table.set('x', 1)
  expect([...table.changesFrom(clone)]).toEqual([[['40000'], ['70', 1], ['x', 1]]])
  expect([...clone.changesFrom(table)]).toEqual([[['x'], ['40000', 0], ['70', 0]]])
})
