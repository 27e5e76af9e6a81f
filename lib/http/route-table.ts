import { existsSync, readFileSync } from 'node:fs'
import { endianness } from 'node:os'
import { bytesOfAddress, covers, type AddressRange } from './address-range.ts'

export interface Route {
  readonly device: string
  readonly hasGateway: boolean
}

type Entry = Route & { readonly range: AddressRange; readonly metric: number }

const RTF_GATEWAY = 0x2
const RTF_REJECT = 0x200

/** Looks an address up in the routes that /proc lists. Unlike ip(8), it ignores policy routing. */
export function listedRouteTo(address: string): Route | undefined {
  const entries = bytesOfAddress(address)?.length === 4 ? readIpv4Routes() : readIpv6Routes()
  return entries
    .filter(({ range }) => covers(range, address, undefined))
    .sort((a, b) => b.range.bitsCount - a.range.bitsCount || a.metric - b.metric)[0]
}

function readIpv4Routes(): Entry[] {
  const rows = readRows('/proc/net/route').slice(1)
  return rows.flatMap(([device = '', destination = '', , flags = '', , , metric, mask = '']) => {
    const bytes = Buffer.from(destination, 'hex')
    const bitsCount = parseInt(mask, 16).toString(2).replaceAll('0', '').length
    const range = { bytes: endianness() === 'LE' ? bytes.reverse() : bytes, bitsCount, port: undefined }
    return entryOf({ device, range, metric: Number(metric) }, flags)
  })
}

function readIpv6Routes(): Entry[] {
  const rows = readRows('/proc/net/ipv6_route')
  return rows.flatMap(([destination = '', bits = '', , , , metric = '', , , flags = '', device = '']) => {
    const range = { bytes: Buffer.from(destination, 'hex'), bitsCount: parseInt(bits, 16), port: undefined }
    return entryOf({ device, range, metric: parseInt(metric, 16) }, flags)
  })
}

function entryOf(entry: Omit<Entry, 'hasGateway'>, hexFlags: string): Entry[] {
  const flags = parseInt(hexFlags, 16)
  return flags & RTF_REJECT ? [] : [{ ...entry, hasGateway: (flags & RTF_GATEWAY) !== 0 }]
}

function readRows(file: string): string[][] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : []
  return lines.filter(Boolean).map((line) => line.split(/\s+/))
}
