// A discovery protocol that floods each query over the links made when nodes joined.
//   roost sim run selection --nodes 200 --protocol ./flood.mjs:hops=4
import { defineProtocol, messageWire } from 'roost-grid/sim'

const wire = messageWire('/flood/1')

export default defineProtocol({
  name: 'flood',
  parameters: { hops: { default: 6, min: 1, max: 20 } },
  queryWires: [wire.id],
  setup: ({ parameters: { hops } }) => ({
    startNode({ host, profile, seeds, matches }) {
      const links = new Set(seeds)
      const seen = new Set()
      const searches = new Map()

      function flood(query, from) {
        seen.add(query.id)
        if (query.hops === 0) return
        for (const peer of links) if (peer !== from) env.send(peer, { ...query, hops: query.hops - 1 })
      }

      const handlers = {
        start: (env) => seeds.forEach((seed) => env.send(seed, { type: 'link' })),
        receive(from, message) {
          const { type, id, origin, where, isMatch } = message
          if (type === 'link') links.add(from)
          else if (type === 'answer') searches.get(id)?.answers.set(from, isMatch)
          else if (!seen.has(id)) {
            env.send(origin, { type: 'answer', id, isMatch: matches(where, profile.attributes) })
            flood(message, from)
          }
        },
        wake(id) {
          const { answers, count, resolve } = searches.get(id)
          searches.delete(id)
          const peers = [...answers.keys()].filter((peer) => answers.get(peer)).slice(0, count)
          resolve({ peers })
        },
      }
      const env = host.mount(wire, handlers, () => {})

      return {
        storedCount: () => links.size,
        update: (changed) => (profile = changed),
        find: ({ where, count }) =>
          new Promise((resolve) => {
            const id = env.rng.next()
            searches.set(id, { count, resolve, answers: new Map([[env.self, matches(where, profile.attributes)]]) })
            flood({ type: 'query', id, origin: env.self, where, hops })
            env.wakeAfter(100 * (hops + 1), id)
          }),
      }
    },
  }),
})
