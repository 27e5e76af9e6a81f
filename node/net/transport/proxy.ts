import { once } from 'node:events'
import { STATUS_CODES, type IncomingMessage } from 'node:http'
import { BlockList, isIP, type Socket } from 'node:net'
import { unescape } from 'node:querystring'
import { authorityOf, describeDialError, type Endpoint, type ProxySettings } from '../base/index.ts'

/** How long a proxy may take to connect. It leaves time within one dial for a peer's next address. */
const TUNNEL_MS = 6_000

/** Returns a function that connects to an endpoint through the proxy, or undefined if the endpoint is exempt. */
export function proxyConnector(
  endpoint: Endpoint,
  { url, exemptions }: ProxySettings,
  signal: AbortSignal,
): (() => Promise<Socket>) | undefined {
  if (exemptions.split(/[\s,]+/).some((entry) => matches(entry.toLowerCase(), endpoint))) return undefined
  return () => tunnel(url, endpoint, signal)
}

/** Matches an entry of `no_proxy`: `*`, a subnet, or an IP address or domain with an optional port. */
function matches(entry: string, { host, port }: Endpoint): boolean {
  if (entry === '*') return true
  const [, bare = entry, wantedPort = port] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? []
  const [name = '', bits] = bare.replace(/^\*?\.|[[\]]|\.$/g, '').split('/')
  if (name === '' || Number(wantedPort) !== port || isIP(name) !== isIP(host)) return false
  if (isIP(host) === 0) return `.${host.toLowerCase()}`.endsWith(`.${name}`)
  const [family, bitsMax] = isIP(host) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  if (bits !== undefined && !(/^\d+$/.test(bits) && Number(bits) <= bitsMax)) return false
  const subnet = new BlockList()
  subnet.addSubnet(name, Number(bits ?? bitsMax), family)
  return subnet.check(host, family)
}

/** Sends an HTTP CONNECT request. Its errors never contain the proxy's credentials. */
async function tunnel(text: string, endpoint: Endpoint, signal: AbortSignal): Promise<Socket> {
  // Otherwise part of the login would be taken for the host, and so be looked up and shown in errors.
  if (/[/\\?#].*@/.test(text.replace(/^\s*\w+:\/\//, '')))
    throw new Error('percent-encode the user name and password in HTTPS_PROXY, for example / as %2F and # as %23')
  const proxy = URL.parse(text.includes('://') ? text : `http://${text}`)
  if (proxy === null || !/^https?:$/.test(proxy.protocol))
    throw new Error('HTTPS_PROXY must have the form http://[USER:PASSWORD@]HOST:PORT, or https://')
  const { request } = proxy.protocol === 'https:' ? await import('node:https') : await import('node:http')
  const target = authorityOf(endpoint)
  const login = Buffer.from(`${unescape(proxy.username)}:${unescape(proxy.password)}`).toString('base64')
  const asking = request(proxy.origin, {
    method: 'CONNECT',
    path: target,
    agent: false,
    // The default is the Host header, which names the target.
    servername: /^[\d.]+$|:/.test(proxy.hostname) ? '' : proxy.hostname,
    headers: { Host: target, ...(proxy.username !== '' && { 'Proxy-Authorization': `Basic ${login}` }) },
  }).on('error', () => {})
  const late = setTimeout(() => asking.destroy(new Error('timed out')), TUNNEL_MS)
  try {
    const [{ statusCode = 0 }, socket] = (await once(asking.end(), 'connect', { signal })) as [IncomingMessage, Socket]
    socket.on('error', () => {})
    if (statusCode >= 200 && statusCode < 300) return socket.setNoDelay(true)
    socket.destroy()
    const advice = [401, 407].includes(statusCode) ? '; check the user name and password in HTTPS_PROXY' : ''
    throw new Error(`${statusCode} ${STATUS_CODES[statusCode] ?? ''}${advice}`)
  } catch (cause) {
    asking.destroy()
    throw new Error(`proxy ${proxy.host}: ${describeDialError(cause)}`, { cause })
  } finally {
    clearTimeout(late)
  }
}
