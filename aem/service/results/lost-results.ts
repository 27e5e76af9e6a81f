import { join } from 'node:path'
import { StateFile } from '../../../lib/common/disk/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { RoostError, shape } from '../../../overlay/index.ts'
import { HANDOVER_MS_MAX, type UnitId } from '../../protocol/index.ts'

/** How many units are remembered. Older ones look like units that have expired. */
const UNITS_COUNT_MAX = 10_000

const stored = shape.record({ unitIds: shape.list(shape.text(64), UNITS_COUNT_MAX) })

/** Remembers the units whose results the disk limit has deleted without a backup, so that their owners can be told. */
export class LostResults {
  readonly #host: Pick<Host, 'self' | 'nodes'>
  readonly #file: StateFile<{ readonly unitIds: readonly UnitId[] }>
  #unitIds: ReadonlySet<UnitId> | undefined

  constructor(host: Pick<Host, 'self' | 'nodes' | 'dataDir'>) {
    this.#host = host
    this.#file = new StateFile({
      path: join(host.dataDir, 'lost-results.json'),
      version: 1,
      parse: (value) => stored(value, 'lost results'),
      onDamage: { type: 'discard' },
    })
  }

  async add(unitIds: readonly UnitId[]): Promise<void> {
    await this.#file.update((earlier) => ({
      unitIds: [...new Set([...(earlier?.unitIds ?? []), ...unitIds])].slice(-UNITS_COUNT_MAX),
    }))
    this.#unitIds = undefined
  }

  /** Returns the error that explains why a unit has no files here, if the disk limit is the cause. */
  explain(unitId: UnitId): RoostError | undefined {
    this.#unitIds ??= new Set(this.#file.read()?.unitIds)
    if (!this.#unitIds.has(unitId)) return undefined
    const { self, nodes } = this.#host
    return new RoostError(
      'UNIT_NOT_FOUND',
      `${nodes.get(self)?.name ?? self} deleted the unit's files to meet its disk limit, after no other machine had taken them for ${HANDOVER_MS_MAX / 3_600_000} hours`,
      { hint: 'run the job again with `roost rerun JOB`, on a machine that lends more disk', data: { isLost: true } },
    )
  }
}
