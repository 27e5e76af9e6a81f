import { realpathSync } from 'node:fs'
import { Mutex, RoostError } from '../../../overlay/index.ts'
import type { UnitOrder } from '../../protocol/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { HiddenSecrets } from './hidden-secrets.ts'
import type { AskUnit } from './messages.ts'
import { scontrol } from './scontrol.ts'
import { asBytes, printLines } from './shell-text.ts'
import { gpuCountOf } from './slurm-variables.ts'
import type { Spool } from './spool.ts'
import { readStep, StepScripts, type NodeResources, type Step } from './srun/index.ts'
import type { StepQueue } from './step-queue.ts'
import { SandboxSync } from './sync/index.ts'
import { CALL_BYTES_MAX, parseEnvironment, parseToolCall, type Environment, type ToolCall } from './tool-call.ts'
import { shortTmpOf } from '../short-tmp.ts'

interface ToolServerDependencies {
  readonly order: UnitOrder
  readonly directory: UnitDirectory
  readonly secrets: Readonly<Record<string, string>> | undefined
  readonly spool: Spool
  readonly queue: StepQueue
  readonly requeue: () => Promise<void>
  /** Returns the way to a unit of this job, which may be this one. */
  readonly unitAt: (index: number) => AskUnit
}

/** The time between TERM and KILL when srun stops its tasks, in a job without `grace`. */
const GRACE_MS = 5_000

/** Answers the calls of `srun` and `scontrol` in one unit, each with a shell script for the caller to run. */
export class ToolServer {
  readonly #dependencies: ToolServerDependencies
  readonly #syncs = new Map<number, SandboxSync>()
  /** Pulls run one at a time, so that each sees what the previous one wrote. */
  readonly #pulling = new Mutex()
  #resources: Promise<NodeResources[]> | undefined

  constructor(dependencies: ToolServerDependencies) {
    this.#dependencies = dependencies
  }

  get isCopyingFiles(): boolean {
    return [...this.#syncs.values()].some(({ isBusy }) => isBusy)
  }

  async answer(id: string, request: Buffer): Promise<string> {
    let call: ToolCall | undefined
    try {
      const secrets = new HiddenSecrets(this.#dependencies.secrets)
      call = parseToolCall(request, secrets)
      if (call.tool === 'collect') return printLines(await this.#collect(call.words), 'stderr')
      const initial = this.#dependencies.spool.read('environment', 0, CALL_BYTES_MAX)
      const initialText = new HiddenSecrets(this.#dependencies.secrets).reveal(initial?.toString('latin1') ?? '')
      const initialEnv = parseEnvironment(initialText.split('\0'))
      if (call.tool === 'scontrol')
        return printLines(await scontrol(call, initialEnv, this.#dependencies.requeue), 'stdout')
      return await this.#srun(id, call, initialEnv, secrets)
    } catch (thrown) {
      // The reply is written one byte per character, which could turn a wider character into a quote.
      const message = (thrown as Error).message.replaceAll(/[\u0100-\uffff]+/g, asBytes)
      return `${printLines([`${call?.tool === 'scontrol' ? 'scontrol' : 'srun'}: error: ${message}`], 'stderr')}\nexit 1`
    }
  }

  async #srun(id: string, call: ToolCall, initialEnv: Environment, secrets: HiddenSecrets): Promise<string> {
    const { order, spool, queue, unitAt } = this.#dependencies
    const nodeNames = (initialEnv.get('SLURM_JOB_NODELIST') ?? '').split(',').slice(0, order.count)
    const asked = readStep(call, nodeNames)
    if (typeof asked === 'string') return asked
    const step = order.index === 0 ? asked : confinedTo(order.index, asked)
    const nodes = await (this.#resources ??= this.#describeNodes())
    const grant = await queue.admit(id, step, nodes)
    if (!spool.stat(id)) throw new RoostError('CANCELLED', 'srun has exited')
    const graceS = Math.ceil((order.graceMs ?? GRACE_MS) / 1_000)
    const origin = { index: order.index, initialEnv, secrets, directories: this.#directories(), graceS }
    const scripts = new StepScripts({ ...step, ...grant, nodeNames, nodes }, origin)
    const main = scripts.main()
    const remote = scripts.remoteShares.map((share) => ({ node: share.node, script: scripts.remote(share) }))
    if (remote.length > 0) spool.write('has-remote-files', '')
    await Promise.all(remote.map(({ node }) => this.#syncWith(node).push()))
    await Promise.all(remote.map(({ node, script }) => unitAt(node)({ type: 'start', step: id, script })))
    return main
  }

  /** Returns the resources of each unit. They differ only if the job has whole nodes. */
  #describeNodes(): Promise<NodeResources[]> {
    const { order, unitAt } = this.#dependencies
    const own = { cores: order.cores, gpus: gpuCountOf(order) }
    const mayDiffer = order.exclusive && order.index === 0
    return Promise.all(order.peers.map(async (_, index) => (mayDiffer ? unitAt(index)({ type: 'describe' }) : own)))
  }

  #directories(): Map<string, string> {
    const { work, visibleWork, tmp, peers } = this.#dependencies.directory
    const variables = Object.entries({ ROOST_SANDBOX: work, ROOST_TOOLS: peers.directory, ROOST_TMPDIR: tmp })
    variables.push(['ROOST_TMPDIR', shortTmpOf(this.#dependencies.directory)])
    const directories = new Map(
      variables.flatMap(([name, path]) => [realpathSync(path), path].map((form) => [asBytes(form), name] as const)),
    )
    if (visibleWork !== work) directories.set(asBytes(visibleWork), 'ROOST_FOLDER')
    return directories
  }

  /** Fetches what tasks wrote on these nodes, or on all. Returns warnings. */
  async #collect(nodes: readonly string[]): Promise<string[]> {
    const { index: own, count } = this.#dependencies.order
    const warnings: string[] = []
    for (let index = 1; own === 0 && index < count; index++)
      if (nodes.length === 0 || nodes.includes(String(index)))
        warnings.push(...(await this.#pulling.run(() => this.#syncWith(index).pull())))
    return warnings.map((text) => `srun: warning: ${text}`)
  }

  #syncWith(index: number): SandboxSync {
    const { directory, unitAt } = this.#dependencies
    const units = { first: unitAt(0), other: unitAt(index) }
    const sync = this.#syncs.get(index) ?? new SandboxSync({ units, index, directory: directory.path })
    this.#syncs.set(index, sync)
    return sync
  }
}

/** Restricts a step that was started on another node than the first to that node. */
function confinedTo(index: number, step: Step): Step {
  const { demand } = step
  if (demand.nodesCount > 1 || !demand.candidates.includes(index))
    throw new RoostError('USAGE', 'only the first node can start tasks on other nodes; use --nodes=1 here')
  return { ...step, demand: { ...demand, candidates: [index] } }
}
