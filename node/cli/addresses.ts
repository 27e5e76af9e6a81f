import type { Output } from '../../overlay/contract/index.ts'

/** Prints a node's addresses, one per line, without the peer id that they all end with. */
export function printAddresses(output: Output, addresses: readonly string[], width: number): void {
  const shown = addresses.length === 0 ? ['none'] : addresses.map((address) => address.replace(/\/p2p\/\w+$/, ''))
  for (const address of shown) output.line(`${'address'.padEnd(width)}${address}`)
}
