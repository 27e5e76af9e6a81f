import { pathToFileURL } from 'node:url'
import { decoded, isStagingUrl, mapUri, serverOf, volumePathOf, type Mappings } from '../protocol/index.ts'
import type { Draft, Origin } from './draft.ts'
import { hasScheme } from './uri.ts'

export interface Credential {
  readonly user: string
  readonly password: string
}

/** A text that is the same for the whole job, or one text for each element of its array. */
export type PerElement = readonly string[]

/** Translates the sources and destinations in a foreign job file into the job's `stage`. */
export class Locations {
  readonly #draft: Draft
  readonly #map: Mappings
  readonly #credentials = new Map<string, Credential>()
  /** The names of the parameters, by their values as JSON. */
  readonly #parameters = new Map<string, string>()

  constructor(draft: Draft, map: Mappings = {}) {
    this.#draft = draft
    this.#map = map
  }

  isMapped(uri: string): boolean {
    return mapUri(uri, this.#map) !== uri
  }

  /**
   * Converts a URI or absolute path to its native form: `lfn:/home/a` becomes `home:/a`. A password is moved into a
   * secret. Throws `JOB_FIELD_UNSUPPORTED` for an unknown scheme.
   */
  resolve(uri: string, origin: Origin, credential?: Credential): string {
    const mapped = mapUri(uri, this.#map)
    if (mapped.startsWith('/')) return pathToFileURL(mapped).href
    const [, user, password] = /^\w+:\/\/([^/:]*):([^/]*)@/.exec(mapped)?.map(decoded) ?? []
    const url = mapped
      .replace(/^(\w+:\/\/)[^/:]*:[^/]*@/, '$1')
      .replace(/^lfn:\/*([^/]+)/i, '$1:')
      .replace(/^scp:\/\//i, 'sftp://')
      .replace(/^file:(\/\/localhost)?\/(?!\/)/i, 'file:///')
    if (!isStagingUrl(url) && (!volumePathOf(url) || /^(rns|srm|gsiftp):/.test(url))) {
      const prefix = /^[^:]*:(\/\/[^/]*\/?)?/.exec(uri.replace(/\/\/[^/]*@/, '//'))?.[0] ?? 'FROM'
      throw this.#draft.unsupported(
        origin,
        `cannot stage \`${url}\`: expected an https:, http:, sftp:, ftp:, file:/// or lfn:/VOLUME/ URI`,
        `pass \`--map-uri ${prefix}=TO\`, or add \`"${prefix}": TO\` to the setting \`plugins.aem.uris\`, where TO is such a URI, VOLUME:/path or a local directory`,
      )
    }
    if (user !== undefined && password !== undefined) this.#logIn(serverOf(url), { user, password }, origin)
    // A password must not follow a mapping to another server.
    else if (credential && serverOf(url) !== '' && serverOf(url) === serverOf(uri))
      this.#logIn(serverOf(url), credential, origin)
    return url
  }

  fetch(names: PerElement, urls: PerElement, origin: Origin): void {
    this.#draft.fetch(this.#unified(names, origin), this.#unified(urls, origin), origin)
  }

  upload(names: PerElement, urls: PerElement, origin: Origin): void {
    this.#draft.append(['stage', 'upload', this.#unified(names, origin)], this.#unified(urls, origin), origin)
  }

  /** Returns one text for all elements, with a parameter in place of the part that differs. */
  #unified(texts: PerElement, origin: Origin): string {
    const { prefix, suffix, middles } = factor(texts)
    if (middles.length === 0) return prefix
    const key = JSON.stringify(middles)
    const name = this.#parameters.get(key) ?? `p${this.#parameters.size + 1}`
    this.#parameters.set(key, name)
    this.#draft.set(['stage', 'parameters', name], middles, origin)
    return `${prefix}{${name}}${suffix}`
  }

  #logIn(server: string, credential: Credential, origin: Origin): void {
    const { user, password } = credential
    const earlier = this.#credentials.get(server)
    if (earlier?.user === user && earlier.password === password) return
    if (earlier) throw this.#draft.unsupported(origin, `a job can have only one login for ${server}`)
    const secret = `STAGING_PASSWORD_${this.#credentials.set(server, credential).size}`
    this.#draft.set(['stage', 'logins', server], { user, secret }, origin)
    this.#draft.addSecret(secret, password, origin)
  }
}

export function isRelative(uri: string): boolean {
  return !hasScheme(uri) && !uri.startsWith('/')
}

/** Splits texts into a common start, a common end and the rest. If all are equal, `prefix` is the whole text. */
export function factor(texts: PerElement): { prefix: string; suffix: string; middles: string[] } {
  const [first = ''] = texts
  if (texts.every((text) => text === first)) return { prefix: first, suffix: '', middles: [] }
  // Numbers stay whole, so that `a10` and `a11` have the middles 10 and 11.
  const tokens = texts.map((text): string[] => text.match(/\d+|[^]/gu) ?? [])
  const [model = []] = tokens
  let [start, end] = [0, 0]
  const isShared = (at: number): boolean =>
    tokens.every((one) => one.length > start + end && one.at(at) === model.at(at))
  while (isShared(start)) start++
  while (isShared(-1 - end)) end++
  return {
    prefix: model.slice(0, start).join(''),
    suffix: model.slice(model.length - end).join(''),
    middles: tokens.map((one) => one.slice(start, one.length - end).join('')),
  }
}
