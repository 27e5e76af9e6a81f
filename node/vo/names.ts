import { randomInt } from 'node:crypto'
import { userInfo } from 'node:os'
import { isMemberName } from '../../overlay/index.ts'

const ADJECTIVES =
  'amber brave calm clear early gentle lively mellow nimble quiet rapid silver steady sunny tidy wild'.split(' ')
const BIRDS =
  'avocet bunting curlew dipper finch heron jay kestrel lark martin osprey plover robin starling swift wren'.split(' ')

/** Generates a default grid name. Duplicates are harmless, because a grid is identified by its fingerprint. */
export function friendlyVoName(): string {
  return `${ADJECTIVES[randomInt(ADJECTIVES.length)]}-${BIRDS[randomInt(BIRDS.length)]}`
}

/** Returns the login name, or `user` if there is none or it is not a valid member name. */
export function systemUserName(): string {
  try {
    const { username } = userInfo()
    return isMemberName(username) ? username : 'user'
  } catch {
    return 'user'
  }
}
