import { execFileSync } from 'node:child_process'
import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PYTHON } from '../support/python.ts'
import { locate, type Build } from './release.ts'

const linesOf = (program: string, ...args: string[]): string[] =>
  execFileSync(program, args, { encoding: 'utf8' }).trim().split('\n')

/** Lists the Python API by importing it. */
export function listPython(build: Build): string[] {
  const path = `PYTHONPATH=${locate(build, 'clients/python/src')}`
  return linesOf('env', path, PYTHON, '-B', join(import.meta.dirname, 'python-surface.py'))
}

/** Lists the Java API by compiling it: each public class, its supertypes, and its public and protected members. */
export function listJava(build: Build): string[] {
  using classes = mkdtempDisposableSync(join(tmpdir(), 'roost-java-'))
  linesOf('javac', '-d', classes.path, ...globSync(`${locate(build, 'clients/java/src')}/**/*.java`))
  const listing = linesOf('javap', '-protected', '-constants', ...globSync(`${classes.path}/roost/**/*.class`))
  // The version is the one constant whose value may change.
  const types = listing
    .join('\n')
    .replace(/(?<= VERSION) = ".*"/, '')
    .matchAll(/^public .*?(?:class|interface) (\S+)(.*)\{\n([^]*?)^\}/gm)
  return [...types].flatMap(([, name, supertypes, members]) => [
    name!,
    ...(supertypes!.match(/\w+\.[^\s,]+/g) ?? []).map((supertype) => `${name} is a ${supertype}`),
    ...(members!.match(/\S.*(?=;)/g) ?? []).map(
      (member) => `${name} has ${member.replaceAll(/\b(final|synchronized|java\.lang)[ .]/g, '')}`,
    ),
  ])
}

/** Lists the C++ API by reading its headers. */
export function listCpp(build: Build): string[] {
  const cwd = locate(build, 'clients/cpp/include')
  return globSync('**/*.hpp', { cwd }).flatMap((header) => [
    `#include <${header}>`,
    ...describeHeader(readFileSync(join(cwd, header), 'utf8')),
  ])
}

interface Scope {
  readonly name: string
  isVisible: boolean
  /** The fields so far. Their order matters to callers who initialize a struct with a list. */
  fieldCount: number
}

/** Lists the declarations in a header that callers can use. It reads only as much C++ as the SDK is written in. */
export function* describeHeader(source: string): Generator<string> {
  const code = source
    .replaceAll(/^\s*#.*|\/\/.*/gm, '')
    .replaceAll(/\s+/g, ' ')
    .replaceAll('= {}', '= empty')
  const scopes: Scope[] = []
  for (const [, statement, end] of code.matchAll(/(.*?)([{};]|(?:public|protected|private):)/g)) {
    const text = statement!.trim()
    const scope = scopes.at(-1)
    const [, kind, name = ''] = /^(namespace|class|struct|enum)(?: class)? ([\w:]+)/.exec(text) ?? []
    const isForward = kind !== undefined && end === ';'
    if (scope && text !== '' && !isForward && name !== 'detail' && scopes.every(({ isVisible }) => isVisible)) {
      const path = scopes.map((outer) => outer.name).join('::')
      // Only enumerators end without a semicolon.
      const entries = end === '}' ? text.split(/, ?/).filter(Boolean) : describeDeclaration(text, scope)
      yield* entries.map((entry) => `${path} has ${entry}`)
    }
    // A block without a kind is the body of a function.
    if (end === '{')
      scopes.push({ name, isVisible: kind !== undefined && kind !== 'class' && name !== 'detail', fieldCount: 0 })
    else if (end === '}') scopes.pop()
    else if (scope && end !== ';') scope.isVisible = end !== 'private:'
  }
}

/** Lists a function once for each number of arguments that it accepts, so that it may gain optional ones. */
function describeDeclaration(text: string, scope: Scope): string[] {
  if (/^(namespace|class|struct|enum|using|inline constexpr) /.test(text)) return [text]
  const [, head, list = '', qualifiers] = /^((?:(?! = )[^(])+)\((.*)\)(.*)$/.exec(text.replace(/\) : .*/, ')')) ?? []
  if (head === undefined) return [`field ${scope.fieldCount++}, ${text}`]
  const parameters = list
    .split(/, (?![^<]*>)/)
    .filter(Boolean)
    .map((parameter) => parameter.split(' = '))
  const types = parameters.map(([declared]) => declared!.replace(/ \w+$/, ''))
  const call = (count: number): string => `${head}(${types.slice(0, count).join(', ')})${qualifiers}`
  return [
    call(types.length),
    ...parameters.flatMap(([, value], index) => (value ? [call(index), `${call(index)} passes ${value}`] : [])),
  ]
}
