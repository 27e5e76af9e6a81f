import { readFile } from 'node:fs/promises'
import { Mutex, RoostError, Roster, ROSTER_MESSAGE_BYTES_MAX, rosterStatementShape } from '../../overlay/index.ts'
import type { RosterOptions, RosterStatement } from '../../overlay/index.ts'
import { decode, encode } from '../codec/index.ts'
import { mapDiskError, writeFileAtomic } from '../data/index.ts'
import { sha256 } from '../keys/index.ts'

const HASH_BYTES = 32
const LENGTH_BYTES = 4

/** A roster and its file: a SHA-256 checksum, then each statement as a length and CBOR, in order of arrival. */
export class RosterFile {
  readonly roster: Roster
  readonly #path: string
  readonly #mutex = new Mutex()
  readonly #frames = new WeakMap<RosterStatement, Uint8Array>()
  #isSaved = false
  #isClosed = false

  constructor(path: string, roster: Roster) {
    this.#path = path
    this.roster = roster
    roster.watch(() => (this.#isSaved = false))
  }

  /** Loads a roster, which is empty if the file is missing. Throws `CREDENTIAL_INVALID` if the file is damaged. */
  static async open(path: string, options: RosterOptions): Promise<RosterFile> {
    const bytes = await readFile(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return undefined
      throw mapDiskError(error, path)
    })
    const file = new RosterFile(path, new Roster(options, bytes && readStatements(bytes, path)))
    file.#isSaved = true
    return file
  }

  /** Resolves once the current statements are durable. Concurrent calls share a write. */
  save(): Promise<void> {
    return this.#mutex.run(async () => {
      if (this.#isSaved || this.#isClosed) return
      this.#isSaved = true
      const body = Buffer.concat(this.roster.entries.map(({ statement }) => this.#frameOf(statement)))
      try {
        await writeFileAtomic(this.#path, Buffer.concat([sha256(body), body]))
      } catch (error) {
        this.#isSaved = false
        throw error
      }
    })
  }

  /** Finishes pending writes and ignores later ones. */
  close(): Promise<void> {
    return this.#mutex.run(async () => void (this.#isClosed = true))
  }

  #frameOf(statement: RosterStatement): Uint8Array {
    const known = this.#frames.get(statement)
    if (known) return known
    const frame = Buffer.concat([Buffer.alloc(LENGTH_BYTES), encode(statement)])
    frame.writeUInt32BE(frame.length - LENGTH_BYTES)
    this.#frames.set(statement, frame)
    return frame
  }
}

function readStatements(bytes: Buffer, path: string): RosterStatement[] {
  if (!bytes.subarray(0, HASH_BYTES).equals(sha256(bytes.subarray(HASH_BYTES))))
    throw new RoostError('CREDENTIAL_INVALID', `${path} is damaged`, {
      hint: 'replace it with the same file from any other machine of the grid',
    })
  const statements: RosterStatement[] = []
  for (let offset = HASH_BYTES; offset < bytes.length;) {
    const start = offset + LENGTH_BYTES
    offset = start + bytes.readUInt32BE(offset)
    statements.push(
      rosterStatementShape(decode(bytes.subarray(start, offset), { bytesMax: ROSTER_MESSAGE_BYTES_MAX }), 'roster'),
    )
  }
  return statements
}
