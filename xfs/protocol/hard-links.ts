import { RoostError } from '../../overlay/index.ts'

/** The maximum number of files of which a copy has seen some names but not all. */
const OPEN_COUNT_MAX = 500_000

interface Linked {
  readonly inode: number | string
  /** Tells a file from its earlier contents in a snapshot, which have the same inode number. */
  readonly version?: number | undefined
  readonly linksCount: number
}

/** Remembers a value, such as the path of the first copy, for each file with several names until all have been seen. */
export class HardLinks<Value> {
  readonly #open = new Map<string, { readonly value: Value; leftCount: number }>()
  #onOverflow: ((error: RoostError) => void) | undefined

  /** `onOverflow` is called once, when the first file cannot be remembered. */
  constructor(onOverflow?: (error: RoostError) => void) {
    this.#onOverflow = onOverflow
  }

  /** Records the first name of a file. */
  add(file: Linked, value: Value): void {
    const leftCount = file.linksCount - 1
    if (leftCount <= 0) return
    if (this.#open.size < OPEN_COUNT_MAX) return void this.#open.set(keyOf(file), { value, leftCount })
    const message = `more than ${OPEN_COUNT_MAX} files have hard links; further links become separate files`
    this.#onOverflow?.(new RoostError('TRANSFER_FAILED', message, { hint: 'copy the tree in several parts' }))
    this.#onOverflow = undefined
  }

  clear(): void {
    this.#open.clear()
  }

  /** Counts a further name of a file and returns its value, or returns undefined if this is the first name. */
  take(file: Linked): Value | undefined {
    const known = this.#open.get(keyOf(file))
    if (known && --known.leftCount === 0) this.#open.delete(keyOf(file))
    return known?.value
  }
}

function keyOf({ inode, version = 0 }: Linked): string {
  return `${inode}/${version}`
}
