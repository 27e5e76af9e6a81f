import { GRANTED_PATHS, grantedPathsShape, shape, SortedTable, type ShapeOf } from '../../../overlay/index.ts'
import { Deadlines } from './deadlines.ts'

/** Where the granted path with this index has led: to the inode `at`, and then to names that need not exist. */
const anchorShape = shape.record({
  index: shape.integer(),
  at: shape.integer(),
  path: shape.text(2 * GRANTED_PATHS.bytesMax),
})
export type Anchor = ShapeOf<typeof anchorShape>

const grantShape = shape.union({
  /** The anchors date from when the grant was first presented to the volume with the id `volume`. */
  open: shape.record({
    paths: grantedPathsShape,
    volume: shape.text(64),
    anchors: shape.list(anchorShape, 2 * GRANTED_PATHS.countMax),
  }),
  ended: shape.record({}),
})
type GrantRow = ShapeOf<typeof grantShape>
export type OpenGrant = Extract<GrantRow, { readonly type: 'open' }>

/** What a catalog knows about the grants of jobs, keyed by `member/id`. It outlives the volume. */
export class GrantRows {
  readonly known = new SortedTable<GrantRow>(grantShape)
  /** When each row can be forgotten. */
  readonly expiries = new Deadlines()

  get tables(): readonly SortedTable<any>[] {
    return [this.known, ...this.expiries.tables]
  }
}
