import { shape } from '../../overlay/index.ts'
import { OUTPUT_STREAMS, type OutputStream, type UnitExit } from './launcher.ts'
import { unitExit } from './shapes.ts'
import { unitUsage, type UnitUsage } from './unit-usage.ts'

/** What the node of a unit says of its end. */
export type UnitEnd = {
  readonly exit: UnitExit
  readonly usage?: UnitUsage
  /** Streams to which it wrote nothing: nobody need ask for them. */
  readonly empty?: readonly OutputStream[]
}

export const unitEndFields = {
  exit: unitExit,
  usage: shape.optional(unitUsage),
  empty: shape.optional(shape.list(shape.oneOf(...OUTPUT_STREAMS), OUTPUT_STREAMS.length)),
} as const
