import { readAddresses } from '../descriptor/index.ts'
import { shape, type PeerId } from '../env/index.ts'

/** The id and addresses needed to dial a node. */
export interface Contact {
  readonly peer: PeerId
  readonly addresses: readonly string[]
}

/** A contact from a file or a message. */
export const readContact: shape.Shape<Contact> = shape.record({ peer: shape.peerId, addresses: readAddresses })
