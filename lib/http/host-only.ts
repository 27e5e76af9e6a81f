import { spawnSync } from 'node:child_process'
import { isIP } from 'node:net'
import { listedRouteTo, type Route } from './route-table.ts'

/**
 * Recognises the addresses of this machine's containers and virtual machines, which only this machine can reach. A job's
 * relay must work while the daemon is down, so aem/execution/scripts/network/namespace.pl applies the same rules.
 */

/** The rules for whether an interface leads to other machines. The patterns are valid in Perl too. */
export const UPLINK_RULES = {
  /** The alias with which the owner opens an interface. */
  alias: 'roost-shared',
  /** The kinds that lead wherever their ports do, and wherever their parent does. */
  groups: /^(bridge|bond|team)$/,
  stacked: /^(vlan|macvlan|macvtap|ipvlan)$/,
  /** The kinds of Ethernet device that usually end at a guest. */
  virtual: /^(veth|netkit|tun|dummy)$/,
  /** The names that they have inside a container, or as a VPN's device. Nothing else tells the two ends apart. */
  outward: /^(eth|en[opsx]|wl|net\d|host\d|lan|wan|uplink|vpn|zt|ham|wg|tailscale)/,
  /** The devices of VirtualBox, VMware and Xen, which have no kind. */
  inward: /^(vboxnet|vmnet|vif)\d/,
} as const

/** Documentation addresses, whose routes are the default ones. Nothing is sent to them. */
export const FAR_ADDRESSES = ['203.0.113.254', '2001:db8:ffff::fe'] as const

/** An interface as `ip -json -details link` lists it. */
interface Link {
  readonly ifname: string
  readonly ifalias?: string
  readonly master?: string
  /** The parent, if it is in this network namespace. */
  readonly link?: string | null
  readonly link_type?: string
  readonly linkinfo?: { readonly info_kind?: string }
}

const OUTPUT_BYTES_MAX = 64 * 1024 ** 2
/** How long the last answer is reused. A transfer asks for each connection, and an answer takes some milliseconds. */
const ANSWER_MS = 1_000
let last = { address: '', isHostOnly: false, atMs: -Infinity }

/** Checks whether the route to an address ends at a guest of this machine. Without iproute2, none is recognised. */
export function isHostOnly(address: string): boolean {
  if (process.platform !== 'linux' || !isIP(address)) return false
  if (last.address !== address || performance.now() - last.atMs > ANSWER_MS)
    last = { address, isHostOnly: lookUp(address), atMs: performance.now() }
  return last.isHostOnly
}

function lookUp(address: string): boolean {
  const device = deviceFor(unmapped(address))
  if (device === undefined || FAR_ADDRESSES.some((far) => deviceFor(far) === device)) return false
  return !leadsOut(device, askIp<Link>('-details', 'link'))
}

/**
 * Checks whether the route to an address differs from the default one, as for the LAN or a VPN. Without a default route,
 * only the addresses behind a gateway count as ordinary.
 */
export function hasOwnRoute(address: string): boolean {
  const find = (target: string): Route | undefined => routeTo(target) ?? listedRouteTo(target)
  const route = process.platform === 'linux' && isIP(address) ? find(unmapped(address)) : undefined
  if (route === undefined) return false
  const usual = find(FAR_ADDRESSES[isIP(unmapped(address)) === 4 ? 0 : 1])
  return usual ? usual.device !== route.device || usual.hasGateway !== route.hasGateway : !route.hasGateway
}

function leadsOut(name: string, links: readonly Link[]): boolean {
  const { alias, groups, stacked, virtual, outward, inward } = UPLINK_RULES
  const link = links.find(({ ifname }) => ifname === name)
  if (!link) return false
  const kind = link.linkinfo?.info_kind ?? ''
  if (link.ifalias === alias) return true
  if (groups.test(kind)) return links.some(({ master, ifname }) => master === name && leadsOut(ifname, links))
  if (stacked.test(kind)) return !link.link || leadsOut(link.link, links)
  return virtual.test(kind) && link.link_type === 'ether' ? outward.test(name) : !inward.test(name)
}

/** Returns the IPv4 address in an IPv4-mapped one, and any other address as it is. */
function unmapped(address: string): string {
  const [, high, low] = /^\[::ffff:(\w+):(\w+)\]$/.exec(URL.parse(`http://[${address}]`)?.hostname ?? '') ?? []
  return high && low ? Buffer.from(high.padStart(4, '0') + low.padStart(4, '0'), 'hex').join('.') : address
}

function deviceFor(address: string): string | undefined {
  return routeTo(address)?.device
}

function routeTo(address: string): Route | undefined {
  const [route] = askIp<{ readonly dev?: string }>('route', 'get', address)
  return route?.dev === undefined ? undefined : { device: route.dev, hasGateway: 'gateway' in route || 'via' in route }
}

/** Returns no rows if there is no such route, or no ip(8) that prints JSON. */
function askIp<Row>(...words: string[]): Row[] {
  const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin:/run/current-system/sw/bin' }
  const { status, stdout } = spawnSync('ip', ['-json', ...words], {
    env,
    encoding: 'utf8',
    maxBuffer: OUTPUT_BYTES_MAX,
  })
  return status === 0 && stdout.startsWith('[{') ? (JSON.parse(stdout) as Row[]) : []
}
