import { sessionState, type Crypto, type PeerId, type RosterView } from '../../overlay/index.ts'
import { removeLogin, userIn, type Key, type User } from '../keys/index.ts'

/** The identity of a daemon's user in its grid. It changes while the daemon runs, when the user logs in or out. */
export class GridUser implements User {
  /** The identity in the configuration directory itself, which applies without a login. */
  readonly base: User
  readonly #fingerprint: string
  #current: User

  constructor(base: User, fingerprint: string) {
    this.base = base
    this.#fingerprint = fingerprint
    this.#current = userIn(base, fingerprint)
  }

  reload(): void {
    this.#current = userIn(this.base, this.#fingerprint)
  }

  get id(): PeerId {
    return this.#current.id
  }

  get member(): PeerId | undefined {
    return this.#current.member
  }

  get directory(): string {
    return this.#current.directory
  }

  get key(): Key {
    return this.#current.key
  }

  get crypto(): Crypto {
    return this.#current.crypto
  }
}

/** Deletes a login that can no longer sign, which would otherwise hide the user's new membership. */
export async function removeEndedLogin(
  user: User,
  view: RosterView,
  { fingerprint, wallMs }: { readonly fingerprint: string; readonly wallMs: number },
): Promise<void> {
  const { id, member } = userIn(user, fingerprint)
  const session = member === undefined ? undefined : view.sessionOf(member, id)
  if (session && (view.revocations.has(session.member) || sessionState(session, wallMs) !== 'active'))
    await removeLogin(user.directory, fingerprint)
}
