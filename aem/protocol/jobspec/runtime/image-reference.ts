import { malformedJob } from '../fields/index.ts'

/** An image in an OCI registry, with Docker's defaults applied. */
export interface ImageReference {
  /** The host and optional port. */
  readonly registry: string
  readonly repository: string
  /** Absent only if there is a digest. */
  readonly tag?: string
  /** The digest of the manifest or index, as `sha256:HEX`. It takes precedence over the tag. */
  readonly digest?: string
}

export const DOCKER_HUB = 'docker.io'

const SCHEME = 'docker://'
const REPOSITORY_CHARS_MAX = 255
const HOST = /^([a-z\d]([a-z\d.-]*[a-z\d])?|\[[\da-f:]+\])(:\d{1,5})?$/
/** The grammar of names and tags (OCI distribution specification 1.1, "Pulling manifests"). */
const REPOSITORY = /^[a-z\d]+(([./]|__?|-+)[a-z\d]+)*$/
const TAG = /^\w[\w.-]{0,127}$/

export function isRegistryImage(container: string | undefined): container is `docker://${string}` {
  return container?.startsWith(SCHEME) === true
}

/** Parses `docker://[HOST[:PORT]/]NAME[:TAG][@DIGEST]`. Throws `JOB_MALFORMED` if it is invalid. */
export function parseImageReference(text: string): ImageReference {
  if (/@.*\//.test(text))
    throw malformedJob(['container'], 'an image name cannot contain credentials; use `docker login`')
  const invalid = (why: string): Error => malformedJob(['container'], `\`${text}\` is not a valid image: ${why}`)
  const [, name = '', tag, digest] = /^(.*?)(?::([^:/@]*))?(?:@(.*))?$/s.exec(text.slice(SCHEME.length)) ?? []
  const [first = '', ...rest] = name.split('/')
  const hasHost = rest.length > 0 && (first === 'localhost' || /[.:A-Z]/.test(first))
  const registry = hasHost ? canonicalRegistry(first) : DOCKER_HUB
  const path = hasHost ? rest.join('/') : name
  if (!HOST.test(registry)) throw invalid('the registry must be a host name with an optional port')
  if (/[A-Z]/.test(path)) throw invalid('its name must be in lower case')
  if (path.length > REPOSITORY_CHARS_MAX || !REPOSITORY.test(path))
    throw invalid('expected docker://[HOST/]NAME[:TAG], such as docker://python:3.13')
  if (tag !== undefined && !TAG.test(tag)) throw invalid('a tag has 1 to 128 letters, digits, `_`, `.` and `-`')
  if (digest !== undefined && !/^sha256:[\da-f]{64}$/.test(digest))
    throw invalid('a digest is `sha256:` and 64 hexadecimal digits')
  return {
    registry,
    repository: registry === DOCKER_HUB && !path.includes('/') ? `library/${path}` : path,
    ...((tag !== undefined || digest === undefined) && { tag: tag ?? 'latest' }),
    ...(digest !== undefined && { digest }),
  }
}

export function formatImageReference({ registry, repository, tag, digest }: ImageReference): string {
  return `${SCHEME}${registry}/${repository}${tag ? `:${tag}` : ''}${digest ? `@${digest}` : ''}`
}

/** Returns a registry's host in lower case, and maps the aliases of Docker Hub to `DOCKER_HUB`. */
export function canonicalRegistry(host: string): string {
  return host.toLowerCase().replace(/^(index|registry-1)\.docker\.io$/, DOCKER_HUB)
}
