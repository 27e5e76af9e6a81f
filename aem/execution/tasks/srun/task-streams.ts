import { splitFilePattern } from '../../../protocol/index.ts'
import { usageError } from '../../../slurm/index.ts'
import type { Step } from './step.ts'

/**
 * Where a stream goes: to srun's own stream, for all tasks or one of them; to a file that srun opens; or to a file that
 * each task opens on its node. A file is a shell word.
 */
type Route = { readonly to: 'srun'; readonly rank?: number } | { readonly to: 'step' | 'task'; readonly file: string }

/** Translates srun's `--input`, `--output` and `--error` into shell commands. */
export class TaskStreams {
  readonly #input: Route
  readonly #outputs: readonly Route[]
  readonly #mode: string
  readonly #step: Step

  constructor(step: Step, quote: (text: string) => string) {
    const { options, demand, call } = step
    const routeOf = (value = 'all'): Route => {
      if (/^(all|-)$/i.test(value)) return { to: 'srun' }
      if (/^none$/i.test(value)) return { to: 'srun', rank: -1 }
      if (/^\d+$/.test(value) && Number(value) < demand.tasksCount) return { to: 'srun', rank: Number(value) }
      const parts = splitFilePattern(value, 'srun')
      const file = parts.map((part) => (typeof part === 'string' ? quote(part) : `"$${part.variable}"`)).join('')
      return { to: /%\d*[tnN]/.test(value) ? 'task' : 'step', file: file || "''" }
    }
    const input = routeOf(options.get('input') ?? (options.has('pty') ? '0' : 'all'))
    this.#input = input.to === 'srun' && !call.hasInput ? routeOf('none') : input
    this.#outputs = [options.get('output'), options.get('error') ?? options.get('output')].map(routeOf)
    this.#mode = options.get('open-mode') ?? 'truncate'
    this.#step = step
    if (!/^(append|truncate)$/.test(this.#mode)) throw usageError('--open-mode: expected append or truncate')
  }

  /** Whether the output of several tasks must be kept in whole lines. */
  get isLineBuffered(): boolean {
    const { demand, options, kind } = this.#step
    const isShared = this.#outputs.some((route) => route.to !== 'task' || !route.file.includes('SLURM_PROCID'))
    return kind === 'tasks' && demand.tasksCount > 1 && isShared && !options.has('unbuffered') && !options.has('pty')
  }

  /** Checks whether a task reads srun's stdin. */
  readsInput(rank: number): boolean {
    return this.#input.to === 'srun' && (this.#input.rank ?? rank) === rank
  }

  /** Returns the commands that create the output files. All writers then append, so that none overwrites another. */
  prepare(scope: 'step' | 'task'): string[] {
    const files = new Set(this.#outputs.flatMap((route) => (route.to === scope ? [route.file] : [])))
    return [...files].map((file) => `prepare_file ${file} ${this.#mode} || exit`)
  }

  /** Returns the commands that redirect a shell's output to the files. */
  redirect(scope: 'step' | 'task'): string[] {
    return this.#outputs.flatMap((route, at) => (route.to === scope ? [`exec ${at + 1}>>${route.file} || exit`] : []))
  }

  /** Returns the commands that connect a task's streams, except for srun's stdin. */
  connectTask(): string[] {
    const { options, demand } = this.#step
    const discards = this.#outputs.flatMap((route, at) =>
      route.to === 'srun' && route.rank !== undefined
        ? [`[ "$SLURM_PROCID" = ${route.rank} ] || exec ${at + 1}>/dev/null`]
        : [],
    )
    const label = options.has('label') && `"$(printf '%${String(demand.tasksCount - 1).length}d: ' "$SLURM_PROCID")"`
    return [
      ...(this.#input.to === 'srun' ? [] : [`read_file ${this.#input.file}`]),
      ...this.redirect('task'),
      ...discards,
      ...(label || this.isLineBuffered ? [`buffer_lines ${label || "''"}`] : []),
    ]
  }
}
