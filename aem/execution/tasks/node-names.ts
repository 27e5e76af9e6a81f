/**
 * Names the nodes of a job by their addresses, because the machines of a grid share no name service. Names must differ,
 * so nodes that are all on one machine get successive loopback addresses. Any other node without an address of its own
 * is called `node-INDEX`, which only srun understands.
 */
export function nodeNamesOf(addresses: readonly (string | undefined)[]): string[] {
  if (addresses.every((address) => address !== undefined && address === addresses[0]))
    return addresses.map((_, index) => `127.0.${Math.floor(index / 254)}.${(index % 254) + 1}`)
  return addresses.map((address = '', index) =>
    /^[\w.:-]+$/.test(address) && addresses.indexOf(address) === index ? address : `node-${index}`,
  )
}
