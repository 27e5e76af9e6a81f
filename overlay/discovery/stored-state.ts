import { shape, type Plain } from '../env/index.ts'

/** The discovery state that survives a restart. */
export interface StoredState {
  /** The highest sequence number used. */
  readonly sequence: number
  /** Peer sampling's passive view, called `reserve` on disk. */
  readonly reserve: Plain
}

const read = shape.record({ sequence: shape.integer(), reserve: (value: unknown) => value as Plain })

/** Validates stored state. Throws `MESSAGE_MALFORMED`. */
export function readStoredState(value: unknown): StoredState {
  return read(value, 'kept') as StoredState
}
