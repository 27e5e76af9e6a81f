import type { Host, LinkRate, Table } from '../../../../overlay/contract/index.ts'
import { tableColumns } from '../../../../overlay/index.ts'

export function linksTable(host: Host): Table {
  return {
    name: 'net_links',
    description: 'What each node has measured of its network links',
    columns: tableColumns({
      node: ['TEXT', 'Node that measured it'],
      peer: ['TEXT', 'Node at the other end'],
      round_trip_ms: ['REAL', 'Shortest recent round trip'],
      send_bits_per_s: ['INTEGER', 'Throughput to the peer, if traffic has filled the link'],
      receive_bits_per_s: ['INTEGER', 'Throughput from the peer, if traffic has filled the link'],
      node_id: ['TEXT', "The node's id"],
      peer_id: ['TEXT', "The peer's id"],
    }),
    *rows() {
      const names = new Map(host.grid.known().map(({ id, name }) => [id, name]))
      for (const { peer, roundTripMs, send, receive } of host.links?.list() ?? [])
        yield {
          node: names.get(host.self),
          peer: names.get(peer) ?? host.nodes.get(peer)?.name ?? peer,
          round_trip_ms: roundTripMs,
          send_bits_per_s: measuredRate(send),
          receive_bits_per_s: measuredRate(receive),
          node_id: host.self,
          peer_id: peer,
        }
    },
  }
}

function measuredRate(rate: LinkRate | undefined): number | undefined {
  return rate?.isLowerBound ? undefined : rate?.bitsPerS
}
