import { join } from 'node:path'
import { encodeStatement } from '../../aem/client/statement.ts'
import { openUser, signStatement, type User } from '../../node/keys/index.ts'
import type { Fetch } from '../../overlay/contract/index.ts'
import type { Plain } from '../../overlay/index.ts'
import { makeUsers } from '../../test/support/users.ts'
import type { BenchGrid } from './grid.ts'

export type Submission = { readonly fetch: Fetch; readonly body: Uint8Array<ArrayBuffer> }

/** Submits and follows jobs on a benchmark grid. */
export class Jobs {
  readonly #grid: BenchGrid
  readonly #fingerprint: string
  /** The first user owns the nodes, so that user's units are not isolated even if the daemons run as root. */
  readonly users: readonly User[]
  readonly first: Fetch

  private constructor(grid: BenchGrid, fingerprint: string, users: readonly User[]) {
    this.#grid = grid
    this.#fingerprint = fingerprint
    this.users = users
    this.first = grid.fetchOf(grid.daemons[0]!)
  }

  static async on(grid: BenchGrid, usersCount = 1): Promise<Jobs> {
    const [daemon] = grid.daemons
    const status = (await (await grid.fetchOf(daemon!)('/status')).json()) as { grid: { fingerprint: string } }
    const { fingerprint } = status.grid
    const userDir = join(grid.dir, 'user')
    const others = await makeUsers({ dataDir: daemon!.dataDir, userDir, home: grid.dir }, fingerprint, usersCount - 1)
    return new Jobs(grid, fingerprint, [await openUser(userDir), ...others])
  }

  /** Signs a submission without sending it. */
  async prepare(description: Plain, { daemon = 0, user = 0 } = {}): Promise<Submission> {
    const controller = this.#grid.daemons[daemon]!
    const body = { controller: controller.id, description, inputs: [] }
    const statement = await signStatement(this.users[user]!, this.#fingerprint, { action: 'job.submit', body })
    return { fetch: this.#grid.fetchOf(controller), body: encodeStatement(statement) }
  }

  /** Submits a job and resolves with its id once it is acknowledged. */
  async submit({ fetch, body }: Submission): Promise<string> {
    const response = await fetch('/aem/jobs', { method: 'POST', headers: { 'content-type': 'application/cbor' }, body })
    return ((await response.json()) as { id: string }).id
  }

  async end(id: string): Promise<void> {
    const text = await (await this.first(`/aem/jobs/${id}/events?from=1&follow=true`)).text()
    const last = JSON.parse(text.trim().split('\n').at(-1)!) as { type: string; state: string }
    if (last.type !== 'ended' || last.state !== 'done')
      throw new Error(`job ${id} did not succeed: ${JSON.stringify(last)}`)
  }

  async list(query = ''): Promise<readonly unknown[]> {
    return ((await (await this.first(`/aem/jobs${query}`)).json()) as { jobs: readonly unknown[] }).jobs
  }
}
