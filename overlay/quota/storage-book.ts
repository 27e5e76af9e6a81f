import { shape, type ShapeOf } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { VOTERS_MAX, type ApplyContext } from '../replica/index.ts'
import { AccountTable } from './account-table.ts'
import { accountKeysShape, type LedgerCommandOf, type LedgerReplyOf } from './messages.ts'

/**
 * The most that a volume gets beyond its request, in bytes and as a share of what is left. Most writes then need no
 * round trip to the ledger, but a volume that is cut off keeps this much from the others.
 */
const SPARE_BYTES_MAX = 256 * 2 ** 20
const SPARE_SHARE = 0.125
/** How long the row of a volume without accounts stays, to fence delayed commands. */
const TOMBSTONE_MS = 3_600_000

const number = shape.integer()
const allowance = shape.record({
  accounts: accountKeysShape,
  term: number,
  serial: number,
  proof: shape.text(128),
  replicas: shape.list(shape.peerId, VOTERS_MAX),
  usedBytes: number,
  grantedBytes: number,
  atMs: shape.real,
})
type Allowance = ShapeOf<typeof allowance>

/** The ledger's record of how large each volume may grow. An allowance never expires, because data does not. */
export class StorageBook {
  readonly allowances = new AccountTable<Allowance>(allowance)

  apply(command: LedgerCommandOf<'storage'>, { peer, atMs }: ApplyContext): LedgerReplyOf<'storage'> {
    const { volume, term, serial, proof, replicas, usedBytes, keptBytes, wantedBytes } = command
    const before = this.allowances.get(volume)
    if (before && before.proof !== proof && !before.replicas.includes(peer))
      throw new RoostError('DENIED', `only a catalog replica may report the size of volume ${volume}`)
    if (before && (term - before.term || serial - before.serial) <= 0)
      throw new RoostError('CONFLICT', `volume ${volume} has sent a newer report`)
    this.allowances.requireCapacity(volume)
    this.allowances.delete(volume)
    const [tightest] = command.accounts
      .map(({ key: account, storageBytes: limit = 0 }) => {
        const otherBytes = this.total(account, 'grantedBytes')
        return { account, limit, otherBytes, spareBytes: otherBytes - this.total(account, 'usedBytes') }
      })
      .sort((one, other) => one.limit - one.otherBytes - (other.limit - other.otherBytes))
    const freeBytes = tightest ? tightest.limit - tightest.otherBytes : 0
    const offers = wantedBytes
      .filter((bytes) => bytes <= freeBytes)
      .map((bytes) => bytes + Math.min(SPARE_BYTES_MAX, Math.floor(SPARE_SHARE * (freeBytes - bytes))))
    const grantedBytes = Math.max(keptBytes, ...offers)
    const accounts = command.accounts.map(({ key }) => key)
    if (before || tightest)
      this.allowances.set(volume, { accounts, term, serial, proof, replicas, usedBytes, grantedBytes, atMs })
    return { type: 'storage', grantedBytes, ...(tightest && { tightest }) }
  }

  total(account: string, field: 'usedBytes' | 'grantedBytes'): number {
    return this.allowances.of(account).reduce((sum, row) => sum + row[field], 0)
  }

  expire(groupMs: number): void {
    for (const [volume, { accounts, atMs }] of this.allowances.entries())
      if (accounts.length === 0 && groupMs > atMs + TOMBSTONE_MS) this.allowances.delete(volume)
  }
}
