import { hash, randomBytes } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { z } from 'zod'
import { StateFile } from '../../lib/common/disk/index.ts'
import { RoostError, TOKEN_PREFIX, type TokenScope } from '../../overlay/index.ts'
import { tokenSchema, type ApiToken, type TokenRequest, type TokenSurface } from './routes/index.ts'

const TOKENS_COUNT_MAX = 256
/** How long a response can stay open after its token has expired. */
const EXPIRY_CHECK_MS = 1_000
const CREATE_HINT = 'create another with `roost serve api token create`'

type StoredToken = ApiToken & { readonly sha256: string }

/** The scoped tokens of the loopback listener. Only their hashes are stored. */
export class ApiTokens implements TokenSurface {
  readonly #file: StateFile<{ readonly tokens: readonly StoredToken[] }>
  /** The responses in progress, which end with their token. */
  readonly #open = new Map<ServerResponse, ApiToken>()
  #timer: NodeJS.Timeout | undefined

  constructor(path: string) {
    const schema = z.object({
      version: z.literal(1),
      tokens: z.array(tokenSchema.extend({ sha256: z.hash('sha256') })),
    })
    this.#file = new StateFile({
      path,
      version: 1,
      mode: 0o600,
      parse: (value): { readonly tokens: readonly StoredToken[] } => schema.parse(value),
      onDamage: {
        type: 'refuse',
        remedy: 'no scoped token works until you repair it, or remove it and create new ones',
      },
    })
  }

  /** Creates a token, and forgets those that have expired. */
  async create({ name, scopes, ttlMs }: TokenRequest): Promise<ApiToken & { token: string }> {
    const token = TOKEN_PREFIX + randomBytes(32).toString('base64url')
    const createdAtMs = Date.now()
    const id = randomBytes(6).toString('hex')
    const created = { id, name, scopes: [...new Set(scopes)], createdAtMs, expiresAtMs: createdAtMs + ttlMs }
    await this.#file.update((state) => {
      const valid = state?.tokens.filter((one) => !isExpired(one)) ?? []
      const hint = 'see `roost serve api token ls`, and `roost serve api token revoke`'
      if (name !== undefined && find(valid, name))
        throw new RoostError('CONFLICT', `token ${name} already exists`, { hint })
      if (valid.length >= TOKENS_COUNT_MAX)
        throw new RoostError('CONFLICT', `a daemon can have at most ${TOKENS_COUNT_MAX} tokens`, { hint })
      return { tokens: [...valid, { ...created, sha256: hash('sha256', token) }] }
    })
    return { ...created, token }
  }

  /** Lists the tokens without their hashes. */
  list(): ApiToken[] {
    return this.#file.read()?.tokens.map((stored) => tokenSchema.parse(stored)) ?? []
  }

  async revoke(idOrName: string): Promise<ApiToken> {
    const token = find(this.list(), idOrName)
    if (!token) throw new RoostError('TOKEN_NOT_FOUND', `no API token has the id or name ${JSON.stringify(idOrName)}`)
    await this.#file.update((state) => ({ tokens: state?.tokens.filter(({ id }) => id !== token.id) ?? [] }))
    // A token that revokes itself gets its reply first.
    setImmediate(() => this.#endResponses(({ id }) => id === token.id))
    return token
  }

  /** Returns a token's scopes, and ends `response` if the token is revoked or expires first. Throws unless it is valid. */
  admit(secret: string, response: ServerResponse): readonly TokenScope[] {
    const sha256 = hash('sha256', secret)
    const token = this.#file.read()?.tokens.find((one) => one.sha256 === sha256)
    if (!token) throw new RoostError('DENIED', 'the API token is wrong, revoked or expired', { hint: CREATE_HINT })
    if (isExpired(token))
      throw new RoostError('DENIED', `API token ${token.name ?? token.id} has expired`, { hint: CREATE_HINT })
    this.#open.set(response, token)
    response.once('close', () => this.#open.delete(response))
    this.#timer ??= setInterval(() => this.#endResponses(isExpired), EXPIRY_CHECK_MS).unref()
    return token.scopes
  }

  #endResponses(isInvalid: (token: ApiToken) => boolean): void {
    for (const [response, token] of this.#open) if (isInvalid(token)) response.destroy()
    if (this.#open.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }
}

function find(tokens: readonly ApiToken[], idOrName: string): ApiToken | undefined {
  return tokens.find(({ id, name }) => id === idOrName || name === idOrName)
}

function isExpired({ expiresAtMs }: ApiToken): boolean {
  return Date.now() >= expiresAtMs
}
