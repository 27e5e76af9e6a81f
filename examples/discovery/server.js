// Starts a bootstrap node and two workers, and serves a page that joins their overlay. All listen only on this machine.
// Usage: npm install PATH/roost-discovery-VERSION.tgz && node server.js [PORT]
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { circuitRelayServer } from '@libp2p/circuit-relay-v2'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { webSockets } from '@libp2p/websockets'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { build } from 'rolldown'
import { resourceDiscovery } from 'roost-discovery'

function startNode(init, services = {}) {
  return createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0/ws'] },
    transports: [webSockets()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { resources: resourceDiscovery(init), ...services },
  })
}

const { output } = await build({ input: join(import.meta.dirname, 'page.js'), platform: 'browser', write: false })

// Pages cannot listen, so they reach each other through this node's relay.
const relay = circuitRelayServer({ reservations: { maxReservations: 100, applyDefaultLimit: false } })
const first = await startNode({ attributes: { Label: 'server', Gpus: 0 } }, { identify: identify(), relay })
const bootstrap = first.getMultiaddrs().map(String)
for (const Gpus of [2, 8]) await startNode({ attributes: { Label: `worker-${Gpus}`, Gpus }, bootstrap })

const files = new Map([
  ['/', ['text/html', readFileSync(join(import.meta.dirname, 'index.html'))]],
  ['/page.js', ['text/javascript', output[0].code]],
  ['/bootstrap.json', ['application/json', JSON.stringify(bootstrap)]],
])
const server = createServer((request, response) => {
  const [type, body] = files.get(request.url) ?? []
  if (type) response.writeHead(200, { 'content-type': `${type}; charset=utf-8` }).end(body)
  else response.writeHead(404).end()
})
await once(server.listen(Number(process.argv[2] ?? 8080), '127.0.0.1'), 'listening')
console.log(
  `open http://127.0.0.1:${server.address().port}/ in one or more tabs; the bootstrap node is ${bootstrap[0]}`,
)
