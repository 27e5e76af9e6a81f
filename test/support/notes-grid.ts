import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Machine, until } from './machine.ts'
import type { Member } from './machines.ts'
import { findFreePort } from './ports.ts'

/** Starts real daemons with the notes plugin on loopback, and waits until they know each other. */
export async function notesGridOf(count: number, machines: Machine[]): Promise<Member[]> {
  const members: Member[] = []
  for (let index = 0; index < count; index++) {
    // Pin the port, so that the daemons find each other again even if all of them are stopped at once.
    const machine = new Machine({ ROOST_NAME: `n${index + 1}`, ROOST_PORT: String(await findFreePort()) })
    machines.push(machine)
    addNotes(machine)
    const ticket = index === 0 ? undefined : (await members[0]!.machine.json('invite')).ticket
    const daemon = await machine.up(...(ticket === undefined ? [] : ['--join', ticket]))
    const { id } = await machine.ask('/status')
    members.push({ machine, daemon, id })
  }
  for (const { machine } of members)
    await until('all daemons know each other', async () => (await machine.ask('/status')).nodes.alive === count)
  return members
}

/** Installs the notes plugin as an external package and enables it in the machine's configuration. */
export function addNotes({ home }: Machine): void {
  installNotes(home)
  const config = join(home, '.config', 'roost')
  mkdirSync(config, { recursive: true })
  writeFileSync(join(config, 'config.yaml'), `plugins:\n  ${NOTES_PACKAGE}: {}\n`)
}

export const NOTES_PACKAGE = 'roost-plugin-notes'

/** Installs the notes plugin for all daemons whose data directories are under `home`. */
export function installNotes(home: string): void {
  const folder = join(home, 'node_modules', NOTES_PACKAGE)
  mkdirSync(folder, { recursive: true })
  const manifest = { name: NOTES_PACKAGE, version: '1.0.0', type: 'module', exports: './index.js' }
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest))
  const source = join(import.meta.dirname, 'notes-plugin.ts')
  writeFileSync(join(folder, 'index.js'), `export { plugin } from ${JSON.stringify(source)}\n`)
}
