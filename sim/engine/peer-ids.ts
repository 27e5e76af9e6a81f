import type { PeerId, Rng } from '../../overlay/env/index.ts'

/** Draws a well-formed peer id: the ed25519 prefix and 44 random base58 characters. */
export function drawPeerId(rng: Rng): PeerId {
  for (let index = PREFIX.length; index < PEER_ID_CHARS; index++)
    characters[index] = ALPHABET.charCodeAt(rng.below(ALPHABET.length))
  return internalized(characters.toString('latin1'))
}

/** Interns a string by using it as a property name. V8 compares interned strings by pointer. */
function internalized(text: string): string {
  return Object.keys({ __proto__: null, [text]: true })[0]!
}

const PREFIX = '12D3KooW'
const PEER_ID_CHARS = 52
const ALPHABET = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'
const characters = Buffer.alloc(PEER_ID_CHARS, PREFIX, 'latin1')
