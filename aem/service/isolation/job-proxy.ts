import { lookup } from 'node:dns/promises'
import type { IsolationReport } from '../../../overlay/contract/index.ts'
import type { Relay } from '../../execution/index.ts'

const NAMES = ['http_proxy', 'https_proxy', 'all_proxy'] as const
const DEFAULT_PORTS: Readonly<Record<string, number>> = { 'http:': 80, 'https:': 443 }
const SOCKS_PORT = 1080
/** A job's loopback is its own, so a proxy cannot reach it. */
const DIRECT_HOSTS = ['localhost', '127.0.0.1', '::1']

/** The proxy settings that the owner passes on to jobs, and the addresses that their relays must open for them. */
export class JobProxy {
  readonly variables: Readonly<Record<string, string>> | undefined
  readonly report: NonNullable<IsolationReport['proxy']>
  readonly #urls: readonly URL[]
  #endpoints: NonNullable<Relay['proxies']> = []

  /** Takes a URL, or `true` for the settings in `env`. */
  constructor(setting: true | string, env: NodeJS.ProcessEnv) {
    const read = (name: string): string => env[name] || env[name.toUpperCase()] || ''
    const given = NAMES.flatMap((name) => {
      const text = setting === true ? read(name) : name === 'all_proxy' ? '' : setting
      // As in curl, the scheme is optional.
      return text === '' ? [] : [[name, text.includes('://') ? text : `http://${text}`] as const]
    })
    const urls = [...new Set(given.map(([, url]) => url))]
    const problem = problemWith(urls)
    this.report = problem === undefined ? { urls } : { urls: [], problem }
    this.#urls = this.report.urls.map((url) => new URL(url))
    const direct = [
      ...new Set([
        ...DIRECT_HOSTS,
        ...read('no_proxy')
          .split(/[\s,]+/)
          .filter(Boolean),
      ]),
    ].join(',')
    const entries = [...given, ['no_proxy', direct] as const]
    const upperCase = entries.map(([name, value]) => [name.toUpperCase(), value] as const)
    this.variables = problem === undefined ? Object.fromEntries([...entries, ...upperCase]) : undefined
  }

  get endpoints(): NonNullable<Relay['proxies']> {
    return this.#endpoints
  }

  /** Looks up the proxies' addresses. If that fails, it rejects and keeps the previous ones. */
  async resolve(): Promise<void> {
    const found = this.#urls.map(async ({ hostname, port, protocol }) => {
      const addresses = await lookup(hostname.replace(/^\[(.*)\]$/, '$1'), { all: true })
      const portNumber = Number(port || (DEFAULT_PORTS[protocol] ?? SOCKS_PORT))
      return addresses
        .map(({ address }) => address)
        .toSorted()
        .map((address) => ({ address, port: portNumber }))
    })
    this.#endpoints = (await Promise.all(found)).flat()
  }
}

function problemWith(texts: readonly string[]): string | undefined {
  if (texts.length === 0) return "the daemon's environment has no http_proxy, https_proxy or all_proxy"
  const urls = texts.map((text) =>
    /^(https?|socks4a?|socks5h?):\/\/[^\s\p{Cc}]+$/iu.test(text) ? URL.parse(text) : null,
  )
  if (urls.some((url) => !url?.hostname)) return 'expected a URL such as http://proxy.example.org:3128'
  const hasLogin = urls.some((url) => url?.username || url?.password)
  return hasLogin ? 'its URL contains a login, which every job could read' : undefined
}
