import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { webSockets } from '@libp2p/websockets'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { resourceDiscovery } from 'roost-discovery'

const [label, gpus, query, status, problem, results] = ['label', 'gpus', 'query', 'status', 'problem', 'results'].map(
  (id) => document.getElementById(id),
)
const readForm = () => ({ Label: label.value, Gpus: Number(gpus.value) })
const showProblem = (error) => (problem.textContent = error.message)

const node = await createLibp2p({
  addresses: { listen: ['/p2p-circuit'] },
  transports: [webSockets(), circuitRelayTransport()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  // In browsers, libp2p by default refuses private addresses and WebSockets without TLS. Remove this line in production.
  connectionGater: { denyDialMultiaddr: () => false },
  services: {
    identify: identify(),
    resources: resourceDiscovery({
      bootstrap: await (await fetch('bootstrap.json')).json(),
      attributes: readForm(),
      dynamicAttributes: () => ({ Visible: !document.hidden }),
      onError: showProblem,
    }),
  },
})
const { resources } = node.services

function advertise() {
  problem.textContent = ''
  try {
    resources.update(readForm())
  } catch (error) {
    showProblem(error)
  }
}

async function search() {
  const rows = []
  const onEnd = ({ complete }) => (status.textContent = complete ? 'Complete' : 'Some nodes may be missing')
  try {
    for await (const peer of resources.find(query.value, { onEnd })) rows.push(rowOf(peer))
  } catch (error) {
    status.textContent = error.message
  }
  results.replaceChildren(...rows.sort((one, other) => one.textContent.localeCompare(other.textContent)))
}

/** Attributes come from other peers, so they are shown as text and never as markup. */
function rowOf({ id, attributes }) {
  const row = document.createElement('tr')
  for (const text of [attributes.Label, attributes.Gpus, id.equals(node.peerId) ? 'this page' : id])
    row.insertCell().textContent = String(text ?? '')
  return row
}

for (const input of [label, gpus]) input.addEventListener('change', advertise)
// The form may have changed while the node was starting.
advertise()
for (;;) {
  await search()
  await new Promise((resolve) => setTimeout(resolve, 1_000))
}
