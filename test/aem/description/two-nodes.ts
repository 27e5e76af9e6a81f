import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { Machine, until } from '../../support/machine.ts'
import { writeTree } from '../execution/layout.ts'

/** A grid of two nodes with different owners, and a project folder from which `here` submits. */
export class TwoNodes {
  readonly folder = mkdtempSync(join(tmpdir(), 'roost-project-'))
  readonly here = new Machine({ ROOST_NAME: 'here' }, ['env', '-C', this.folder])
  readonly there = new Machine({ ROOST_NAME: 'there' })

  /** Starts both nodes, with further settings for the job plugin. */
  async start(settings: object = {}): Promise<void> {
    const { here, there } = this
    for (const machine of [here, there])
      machine.configure(JSON.stringify({ plugins: { aem: { users: false, ...settings } } }))
    await here.up()
    await there.up('--join', (await here.json('invite')).ticket)
    await until('both machines are up', async () => (await here.ask('/status')).nodes.alive === 2)
  }

  /** Submits a job file, waits for the job, and checks its exit code. Returns its id and the reason why it ended. */
  async run(text: string, flags: readonly string[] = [], status = 0): Promise<{ id: string; reason: string }> {
    writeTree(this.folder, { job: text })
    const { id } = await this.here.json('submit', ...flags, 'job')
    const outcome = await this.here.run('wait', id)
    const logs = outcome.status === status ? '' : JSON.stringify([outcome, await this.here.run('logs', id)])
    expect(outcome.status, logs).toBe(status)
    return { id, reason: (await this.here.ask(`/aem/jobs/${id}`)).reason }
  }

  read(name: string): string {
    return readFileSync(join(this.folder, name), 'utf8')
  }

  async end(): Promise<void> {
    await Promise.all([this.here.end(), this.there.end()])
    rmSync(this.folder, { recursive: true, force: true })
  }
}
