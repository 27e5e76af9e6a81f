import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process'

export interface ShellResult {
  readonly status: number
  /** Both stdout and stderr. */
  readonly text: string
}

/** Runs scripts in long-lived shells, which fork far more cheaply than Node.js does. */
export class ShellPool {
  readonly #idle: ChildProcessWithoutNullStreams[] = []
  readonly #through: readonly string[]
  readonly #env: NodeJS.ProcessEnv

  constructor(through: readonly string[], env: NodeJS.ProcessEnv) {
    this.#through = through
    this.#env = env
  }

  /** Runs a script up to its first failing command. */
  run(script: string): Promise<ShellResult> {
    const shell = this.#idle.pop() ?? this.#start()
    return new Promise((resolve) => {
      let output = ''
      const onExit = (): void => resolve({ status: -1, text: output })
      const onData = (chunk: string): void => {
        output += chunk
        const end = /<exit (\d+)>$/.exec(output)
        if (!end) return
        shell.off('exit', onExit).stdout.off('data', onData)
        this.#idle.push(shell)
        resolve({ status: Number(end[1]), text: output.slice(0, end.index) })
      }
      shell.once('exit', onExit).stdout.on('data', onData)
      shell.stdin.write(`(set -e\n${script}\n) 2>&1 </dev/null; printf '<exit %d>' $?\n`)
    })
  }

  #start(): ChildProcessWithoutNullStreams {
    const [program, ...args] = [...this.#through, 'sh']
    const shell = spawn(program!, args, { env: this.#env })
    shell.stdout.setEncoding('utf8')
    shell.stdin.on('error', () => shell.kill())
    return shell
  }
}

export function quote(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`
}
