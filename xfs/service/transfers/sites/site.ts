import type { Destination, DestinationEntry } from '../../../protocol/index.ts'

/** The metadata that a copy needs. The type `special` covers sockets, pipes and devices. */
export interface Thing extends DestinationEntry {
  /** Set in a listing if the name is not valid UTF-8. The name is then escaped, and only suitable for messages. */
  readonly isUndecodable?: true
  /** Permissions. */
  readonly mode: number
}

export interface OpenedFile {
  /** Absent where nobody says. */
  readonly sizeBytes?: number | undefined
  readonly bytes: AsyncIterable<Uint8Array>
}

export interface WriteOptions {
  readonly mode: number
  readonly sizeBytes?: number | undefined
  /** A path where nobody looks, on the same disk, for as long as the file is not whole. */
  readonly aside: string
  readonly signal: AbortSignal
}

/**
 * Where files can be read and written: a volume, this machine's disk, another host. Paths are its own. Whatever fails is a `RoostError` that
 * names the place.
 */
export interface Site extends Destination {
  /** Files that it takes side by side. */
  readonly atOnceCount: number
  /** What a path leads to; undefined where nothing is. `isLink`: a symbolic link itself is meant. */
  look(path: string, options?: { readonly isLink: boolean }): Promise<Thing | undefined>
  /** What is in a directory; links are links. */
  list(path: string): AsyncIterable<Thing & { readonly name: string }>
  open(path: string, signal: AbortSignal): Promise<OpenedFile>
  /** The file is there with all of these bytes when it resolves, and until then as it was. */
  write(path: string, bytes: AsyncIterable<Uint8Array>, options: WriteOptions): Promise<void>
  /** Removes what a write has left aside that did not come to its end. */
  discard(aside: string): Promise<void>
  close(): void
}
