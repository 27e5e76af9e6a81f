import { access, constants, stat } from 'node:fs/promises'
import { isAbsolute } from 'node:path'
import { StateFile } from '../../lib/common/disk/index.ts'
import type { Members, Nodes } from '../../overlay/contract/index.ts'
import { asRoostError, Mutex, pinnedNamesShape, POLICY_CHARS_MAX, RoostError, shape } from '../../overlay/index.ts'
import type { PolicyDecision, ShapeOf } from '../../overlay/index.ts'
import type { NodePolicyChange, NodePolicyReport } from '../api/index.ts'
import { ActiveRules } from './active-rules.ts'
import type { Question } from './entities.ts'
import { AuthorizationProgram, type ProgramDependencies } from './program.ts'
import { requireNoMistakes, reviewPolicy, type ReviewedPolicy } from './review.ts'
import { NODE_ACTIONS, NODE_SCHEMA } from './schema.ts'

/** The attribute of a node that has its own policy. Its value is the policy's version. */
export const NODE_POLICY_ATTRIBUTE = 'NodePolicy'

const storedShape = shape.record({
  edition: shape.integer(),
  text: shape.text(POLICY_CHARS_MAX),
  names: pinnedNamesShape,
  program: shape.text(4_096),
})
type Stored = ShapeOf<typeof storedShape>
const EMPTY: Stored = { edition: 0, text: '', names: [], program: '' }

export interface NodePolicyDependencies extends ProgramDependencies {
  readonly file: string
  readonly members: Pick<Members, 'get' | 'list' | 'resolve'>
  readonly nodes: Pick<Nodes, 'offer'>
}

/** The rules and the authorisation program with which a machine's owner narrows the grid policy. */
export class NodePolicy {
  readonly #dependencies: NodePolicyDependencies
  readonly #file: StateFile<Stored>
  readonly #mutex = new Mutex()
  #stored = EMPTY
  #rules = new ActiveRules(EMPTY, 'node')
  #program: AuthorizationProgram | undefined
  #isDamaged = false
  #withdraw: (() => void) | undefined

  constructor(dependencies: NodePolicyDependencies) {
    this.#dependencies = dependencies
    this.#file = new StateFile({
      path: dependencies.file,
      parse: (value) => storedShape(value, 'policy'),
      onDamage: { type: 'refuse', remedy: 'set or clear the policy' },
    })
  }

  /** Reads the saved policy. If it is damaged, every request is denied until the owner sets or clears it. */
  async load(): Promise<void> {
    const { file, log } = this.#dependencies
    try {
      const stored = this.#file.read()
      if (stored) this.#apply(stored)
    } catch (error) {
      log.warn({ file, error }, "cannot read this node's policy; denying all requests")
      this.#isDamaged = true
      this.#apply(EMPTY)
    }
  }

  get isSet(): boolean {
    return this.#isDamaged || this.#stored.text !== '' || this.#program !== undefined
  }

  report(): NodePolicyReport {
    const { text, program } = this.#stored
    const warnings = this.#isDamaged ? ['the saved policy is damaged, so every request is denied; set or clear it'] : []
    return { text, program, schema: NODE_SCHEMA, warnings }
  }

  /** Replaces the rules, the program or both. Throws `POLICY_INVALID` or `USAGE`, and then changes nothing. */
  change({ text, program, force }: NodePolicyChange): Promise<NodePolicyReport> {
    return this.#mutex.run(async () => {
      const { names = [], warnings = [], mistakes = [] } = text ? this.#review(text) : {}
      if (!force) requireNoMistakes(mistakes)
      if (program) await requireExecutable(program)
      const stored = {
        ...this.#stored,
        edition: this.#stored.edition + 1,
        ...(text !== undefined && { text, names }),
        ...(program !== undefined && { program }),
      }
      await this.#file.write(storedShape(stored, 'policy'))
      this.#isDamaged = false
      this.#apply(stored)
      return { ...this.report(), warnings }
    })
  }

  /** Decides by the rules and then, if they allow the request, by the program. */
  denial(question: Question): PolicyDecision {
    if (this.#isDamaged) return 'the saved policy is damaged; its owner must set it again'
    // Unlike rules, a program also sees the names of members whom the roster does not list yet.
    const profileOf: Question['profileOf'] = (id) => this.#dependencies.members.get(id) ?? question.profileOf(id)
    return this.#rules.denial(question) ?? this.#program?.denial({ ...question, profileOf })
  }

  #review(text: string): ReviewedPolicy {
    try {
      const schemas = { current: NODE_SCHEMA, files: NODE_SCHEMA }
      return reviewPolicy(text, 'node', { members: this.#dependencies.members, schemas })
    } catch (thrown) {
      const { code, message, line = 1, column = 1 } = asRoostError(thrown)
      if (!message.startsWith('unrecognized action')) throw thrown
      throw new RoostError(code, message, { line, column, hint: `a node's policy covers ${NODE_ACTIONS.join(', ')}` })
    }
  }

  #apply(stored: Stored): void {
    this.#stored = stored
    this.#rules = new ActiveRules(stored, 'node')
    this.#program = stored.program === '' ? undefined : new AuthorizationProgram(stored.program, this.#dependencies)
    this.#withdraw?.()
    // An empty offer also updates the descriptor at once, which a withdrawal does not.
    const attributes = this.isSet ? { [NODE_POLICY_ATTRIBUTE]: stored.edition } : {}
    this.#withdraw = this.#dependencies.nodes.offer('policy', () => attributes)
  }
}

async function requireExecutable(path: string): Promise<void> {
  const isExecutable = await access(path, constants.X_OK).then(
    async () => (await stat(path)).isFile(),
    () => false,
  )
  if (!isAbsolute(path) || !isExecutable)
    throw new RoostError('USAGE', `${path} is not an executable file`, {
      hint: "give the program's full path without arguments, and run `chmod +x` on it",
    })
}
