import { RoostError, shape, SnapshotTable } from 'roost-grid/plugin'

export const NAME_CHARS_MAX = 64
export const AMOUNT_MAX = 1_000_000

const nameShape = shape.text(NAME_CHARS_MAX)
const commandShape = shape.record({ name: nameShape, amount: shape.integer(-AMOUNT_MAX, AMOUNT_MAX) })

/**
 * Creates the state machine of one replica. Every replica applies the same commands in the same order.
 * @returns {import('roost-grid/plugin').ReplicatedService<{ name: string, amount: number }, number, string>}
 */
export function createCounters() {
  const values = new SnapshotTable(shape.integer())
  return {
    command: (value) => commandShape(value, 'command'),
    query: (value) => nameShape(value, 'name'),
    apply({ name, amount }) {
      const value = (values.get(name) ?? 0) + amount
      if (value < 0)
        throw new RoostError('CONFLICT', `${name} cannot go below 0`, { hint: `subtract at most ${value - amount}` })
      values.set(name, value)
      return value
    },
    read: (name) => values.get(name) ?? 0,
    snapshot: () => values.snapshot(),
    restore: () => values.restore(),
  }
}
