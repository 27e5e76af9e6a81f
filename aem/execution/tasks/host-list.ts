import { RoostError } from '../../../overlay/index.ts'

/** The most names that one host list may expand to. */
const HOSTS_COUNT_MAX = 65_536
const RANGES_PER_NAME_MAX = 8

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

/** Expands a host list in Slurm's notation, such as `a,n[01-03,7]`. Throws `USAGE` if it is invalid. */
export function expandHostList(list: string): string[] {
  const invalid = new RoostError('USAGE', `invalid host list: ${list}`)
  const hosts: string[] = []
  const expand = (name: string, depth: number): void => {
    const [, before, ranges, after] = /^([^[\]]*)\[([\d,-]+)\](.*)$/.exec(name) ?? []
    if (depth > RANGES_PER_NAME_MAX) throw invalid
    if (ranges === undefined && (/[[\]]/.test(name) || hosts.push(name) > HOSTS_COUNT_MAX)) throw invalid
    for (const range of ranges?.split(',') ?? []) {
      const [, first, last = first] = /^(\d{1,9})(?:-(\d{1,9}))?$/.exec(range) ?? []
      if (first === undefined || Number(last) < Number(first)) throw invalid
      for (let number = Number(first); number <= Number(last); number++)
        expand(`${before}${String(number).padStart(first.length, '0')}${after}`, depth + 1)
    }
  }
  for (const name of list.match(/(?:\[[\d,-]*\]|[^\s,]){1,255}/g) ?? []) expand(name, 0)
  return hosts
}
