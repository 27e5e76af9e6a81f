import { diskFault, RoostError } from '../../overlay/index.ts'

/** Converts a disk error to `DISK_FULL`, `DIRECTORY_UNWRITABLE` or `STORE_FAILED`. Returns a `RoostError` unchanged. */
export function storeError(thrown: unknown, doing: string): RoostError {
  if (thrown instanceof RoostError) return thrown
  const { code, words } = diskFault(thrown)
  return new RoostError(code ?? 'STORE_FAILED', `${doing}: ${words}`, { cause: thrown })
}
