import { hash } from 'node:crypto'
import { z } from 'zod'
import { DownloadError, RETRY_OPTIONS } from '../../lib/http/index.ts'
import { nearest, RoostError } from '../../overlay/index.ts'
import { formatImageReference, parseImageReference, type ImageReference } from '../protocol/index.ts'
import type { RegistryLogin } from '../secrets/index.ts'
import { cacheArchitectures, cachedArchitectures } from './architecture-cache.ts'
import { RegistryClient, type RegistryOptions } from './client.ts'
import { findDockerLogin } from './docker-login.ts'
import { indexOrManifestSchema, parseDocument, platformSchema } from './documents.ts'

export interface PinnedImage {
  /** The full name with its digest. */
  readonly container: string
  /** The OCI names of the architectures that the image runs on. Empty if it does not say. */
  readonly architectures: readonly string[]
  /** The login that nodes need. Absent for a public image, even if a rate limit made this machine log in. */
  readonly login?: RegistryLogin | undefined
}

interface PinOptions extends Pick<RegistryOptions, 'signal' | 'isLocal'> {
  /** The user's environment, which locates Docker's configuration. Without it, no saved login is used. */
  readonly env: NodeJS.ProcessEnv | undefined
}

/** The retry policy while a user waits for a submission. */
const RETRY = { ...RETRY_OPTIONS, silenceMs: 20_000, attemptsCountMax: 2, failsFast: true }
/** The statuses with which registries hide a private image. */
const REFUSALS: readonly (number | undefined)[] = [401, 403, 404]
const RATE_LIMITED = 429

const tagsSchema = z.object({ tags: z.array(z.string().regex(/^[\w.-]{1,128}$/)) })

/**
 * Resolves an image's tag to a digest, so that all units and attempts of a job run the same image. Throws
 * `IMAGE_UNAVAILABLE` if the image does not exist, access is denied, or the registry cannot be reached.
 */
export async function pinImage(container: string, { env, ...options }: PinOptions): Promise<PinnedImage> {
  const reference = parseImageReference(container)
  // A credential helper may prompt the user, so it is asked only once.
  let savedLogin: Promise<RegistryLogin | undefined> | undefined
  const findLogin = async (): Promise<RegistryLogin | undefined> =>
    env && (savedLogin ??= findDockerLogin(reference.registry, env))
  const attempt = async (login?: RegistryLogin, isPrivate = false): Promise<PinnedImage> => {
    const client = new RegistryClient(reference, {
      ...options,
      login,
      findLogin,
      localAccess: 'if-first',
      retry: RETRY,
    })
    try {
      return { ...(await resolve(client, reference)), login: isPrivate ? login : undefined }
    } catch (cause) {
      if (!(cause instanceof DownloadError)) throw cause
      const status = cause.response?.statusCode
      const isRefused = [...REFUSALS, RATE_LIMITED].includes(status)
      const saved = isRefused && !client.login ? await findLogin() : undefined
      if (saved) return await attempt(saved, status !== RATE_LIMITED)
      const { why, hint } = await explain(cause, {
        client,
        reference,
        login: client.login,
        readsLogins: env !== undefined,
      })
      throw new RoostError('IMAGE_UNAVAILABLE', `cannot use ${container}: ${why}`, { hint })
    } finally {
      await client.close()
    }
  }
  return attempt()
}

/** Downloads the manifest only if it is new to this user, because registries ration those downloads. */
async function resolve(client: RegistryClient, reference: ImageReference): Promise<PinnedImage> {
  const confirmed = await client.findDigest(reference.digest ?? reference.tag ?? '')
  const digest = reference.digest ?? confirmed
  if (digest === undefined) return readManifest(client, reference)
  const container = formatImageReference({ ...reference, digest })
  const architectures = cachedArchitectures(digest)
  if (confirmed && architectures) return { container, architectures }
  return readManifest(client, reference).catch((cause: unknown) => {
    const isLimited = cause instanceof DownloadError && cause.response?.statusCode === RATE_LIMITED
    // The image exists, and nodes that have it need no registry.
    if (isLimited && (confirmed ?? architectures)) return { container, architectures: architectures ?? [] }
    throw cause
  })
}

async function readManifest(client: RegistryClient, reference: ImageReference): Promise<PinnedImage> {
  const bytes = await client.read(`manifests/${reference.digest ?? reference.tag}`)
  const digest = `sha256:${hash('sha256', bytes)}`
  if (digest !== (reference.digest ?? digest)) throw new DownloadError('the manifest does not match its digest')
  const found = parseDocument(bytes, indexOrManifestSchema, 'image manifest')
  const platforms =
    'manifests' in found
      ? found.manifests.map(({ platform }) => platform)
      : [parseDocument(await client.read(`blobs/${found.config.digest}`), platformSchema.partial(), 'configuration')]
  const names = platforms.filter((one) => (one?.os || 'linux') === 'linux').map((one) => one?.architecture ?? '')
  const container = formatImageReference({ ...reference, digest })
  if (names.length === 0)
    throw new RoostError('IMAGE_UNAVAILABLE', `${container} is not an image for Linux`, { hint: 'choose another tag' })
  const architectures = names.includes('') ? [] : [...new Set(names)]
  await cacheArchitectures(digest, architectures)
  return { container, architectures }
}

interface Attempt {
  readonly client: RegistryClient
  readonly reference: ImageReference
  readonly login: RegistryLogin | undefined
  /** Whether this submission can use the logins that Docker has saved. */
  readonly readsLogins: boolean
}

async function explain(
  { response, message }: DownloadError,
  { client, reference: { registry, repository, tag = '', digest }, login, readsLogins }: Attempt,
): Promise<{ readonly why: string; readonly hint: string }> {
  const status = response?.statusCode
  const next = readsLogins ? '' : ' and submit from the command line'
  if (status === RATE_LIMITED)
    return {
      why: `${registry} limits the rate of pulls ${login ? `by ${login.username}` : 'without a login'}`,
      hint: `${login ? '' : `run \`docker login ${registry}\`${next}, `}try again later, or use a mirror`,
    }
  if (!REFUSALS.includes(status))
    return { why: message, hint: `check that ${registry} is a registry, and your network and proxy settings` }
  const hint = `check the name; for a private image, run \`docker login ${registry}\`${next}`
  if (status !== 404) {
    const denial = login ? `the saved login of ${login.username} has no access to it` : 'it requires a login'
    return { why: `${repository} does not exist on ${registry}, or ${denial}`, hint }
  }
  const tags = await client
    .read('tags/list')
    .then((bytes) => parseDocument(bytes, tagsSchema, 'tag list').tags)
    .catch(() => [])
  if (tags.length === 0) return { why: `${repository} was not found on ${registry}`, hint }
  const guess = digest === undefined ? nearest(tag, tags) : undefined
  return {
    why: `${repository} has no ${digest === undefined ? `tag ${tag}` : `manifest ${digest}`}`,
    hint: guess === undefined ? `its tags include ${tags.slice(-8).join(', ')}` : `did you mean \`${guess}\`?`,
  }
}
