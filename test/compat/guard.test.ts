import { Command } from 'commander'
import { expect, test } from 'vitest'
import { fieldsOfSchema, fieldsOfValue } from './json-fields.ts'
import { readRecording, removedEntries } from './recording.ts'
import { describeCommand } from './static-surface.ts'
import { removedTypePaths } from './type-graph.ts'

/** Compares a stand-in for `roost invite` with the released command. */
function removedFromInvite(command: Command): string[] {
  return removedEntries('commands', describeCommand(new Command().addCommand(command), 'roost')).filter((entry) =>
    entry.startsWith('roost invite'),
  )
}

const withTtl = (name: string): Command => new Command(name).option('--ttl <time>', '', '24h')

test('accepts a new flag, a new optional argument and a rename that keeps an alias', () => {
  expect(removedFromInvite(withTtl('ticket').alias('invite').option('--new').argument('[who]'))).toEqual([])
})

test('reports a removed flag and a new required argument', () => {
  expect(removedFromInvite(new Command('invite'))).toContain('roost invite --ttl VALUE')
  expect(removedFromInvite(withTtl('invite').argument('<who>'))).toEqual(['roost invite accepts 0 argument(s)'])
})

test('reports a renamed member of the plugin host, but not a renamed internal type', () => {
  const released = readRecording('exports')
  const renaming = (from: string, to: string): string[] =>
    removedTypePaths(
      released,
      released.map((edge) => edge.replaceAll(from, to)),
    )
  expect(renaming('\t.surroundings\t', '\t.runtime\t')).toContain('roost-grid type Host.surroundings')
  expect(renaming('#', 'Renamed#')).toEqual([])
})

test('lists nested fields of values, and of schemas with recursive references', () => {
  expect(fieldsOfValue({ jobs: [{ id: 'a' }] }, '$')).toContain('$.jobs[].id: string')
  const schema = { properties: { state: { enum: ['done'] }, children: { items: { $ref: '#' } } } }
  expect(fieldsOfSchema(schema, '$')).toContain('$.children[].state: "done"')
})
