import fc from 'fast-check'
import { expect, test } from 'vitest'
import { descriptorsIn, mintDescriptor, type Columns, type Descriptor } from '../../overlay/descriptor/index.ts'
import { ManualEnv, peerIds } from '../overlay/descriptor/manual-env.ts'

const minted = peerIds(300).map((id) =>
  mintDescriptor({ name: 'n', sequence: 1, addresses: [], attributes: {} }, new ManualEnv(id)),
)
/** Includes copies, which have the same hash as their originals but a different identity. */
const descriptors = minted.flatMap((descriptor) => [descriptor, { ...descriptor }])

const step = fc.oneof(
  fc.record({ length: fc.nat(9) }),
  fc.record({ row: fc.nat(8), descriptor: fc.option(fc.constantFrom(...descriptors), { nil: undefined }) }),
)

/** Defines the contract tests for `Column`, shared by the daemon's and the simulator's implementations. */
export function columnSuite(makeColumns: () => Columns): void {
  test('property: a column behaves like an array under set and resize', () => {
    const columns = makeColumns()
    fc.assert(
      fc.property(fc.array(step, { minLength: 40 }), (steps) => {
        const column = columns(0)
        const list: (Descriptor | undefined)[] = []
        for (const next of steps) {
          if ('length' in next) column.resize((list.length = next.length))
          else if (next.row < list.length) column.set(next.row, (list[next.row] = next.descriptor))
          expect(column.length).toBe(list.length)
          for (let row = 0; row <= list.length; row++) expect(column.at(row)).toBe(list[row])
        }
        expect(descriptorsIn(column, 1, 6)).toEqual(list.slice(1, 6).filter(Boolean))
      }),
    )
  })

  test('a column keeps its rows when it grows and shrinks', () => {
    const column = makeColumns()(0)
    for (const [row, descriptor] of minted.entries()) {
      column.resize(row + 1)
      column.set(row, descriptor)
    }
    expect(descriptorsIn(column, 0, column.length)).toEqual(minted)
    column.resize(5)
    column.resize(minted.length)
    expect(descriptorsIn(column, 0, column.length)).toEqual(minted.slice(0, 5))
  })

  test.each([2, 4] as const)(
    '%i-byte notes survive overwriting a row, and are cleared when the row is removed',
    (noteBytes) => {
      const column = makeColumns()(noteBytes)
      const notes = [256 ** noteBytes - 1, 258, 256 ** noteBytes - 2]
      const noted = (): number[] => notes.map((_, row) => column.noteAt(row))
      column.resize(notes.length)
      column.set(1, minted[1])
      for (const [row, note] of notes.entries()) column.setNote(row, note)
      column.set(2, minted[2])
      column.set(0, undefined)
      expect(descriptorsIn(column)).toEqual(minted.slice(1, 3))
      expect(noted()).toEqual(notes)
      column.resize(2)
      column.resize(3)
      expect(noted()).toEqual(notes.with(2, 0))
    },
  )

  test('a column holds more than 65,536 distinct descriptors', () => {
    const many = Array.from({ length: 70_000 }, (_, sequence) => ({ ...minted[0]!, sequence }))
    const column = makeColumns()(0)
    column.resize(many.length)
    for (const [row, descriptor] of many.entries()) column.set(row, descriptor)
    expect(many.findIndex((descriptor, row) => column.at(row) !== descriptor)).toBe(-1)
  })

  test('columns from one factory preserve the identity of descriptors', () => {
    const columns = makeColumns()
    const filled = [descriptors, descriptors.toReversed()].map((given) => {
      const column = columns(0)
      column.resize(given.length)
      for (const [row, descriptor] of given.entries()) column.set(row, descriptor)
      return { given, column }
    })
    for (const { given, column } of filled)
      for (const [row, descriptor] of given.entries()) expect(column.at(row)).toBe(descriptor)
  })
}
