import {
  questionWire,
  type Answer,
  type PeerId,
  type ProtocolHost,
  type Question,
  type Service,
} from '../../../overlay/index.ts'
import type { NodeHost } from '../../../sim/engine/index.ts'

/** Wraps a host so that its answers to cell queries pass through `change`. */
export function withAlteredAnswers(
  node: NodeHost,
  change: (question: Question, answer: Answer, from: PeerId) => Answer,
): ProtocolHost {
  return {
    self: node.self,
    runtime: node.runtime,
    mount: (wire, protocol, onEvent) => node.mount(wire, protocol, onEvent),
    serve: (wire, service) => {
      if (wire.id !== questionWire.id) return node.serve(wire, service)
      const honest = service as unknown as Service<Question, Answer>
      const other: Service<Question, Answer> = {
        answer: async (from, question) => change(question, await honest.answer(from, question), from),
      }
      return node.serve(wire, other as unknown as typeof service)
    },
  }
}
