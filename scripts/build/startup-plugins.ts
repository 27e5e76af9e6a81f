// Rolldown plugins that rewrite the bundle so that a CLI command starts sooner.
import { hash } from 'node:crypto'
import { build, type OutputBundle, type OutputChunk, type Plugin } from 'rolldown'

const EXPORTS = /^export \{ (.+?) \}.*$/m

/**
 * Removes side-effect imports between chunks. A lazily loaded index file would otherwise load every chunk that it
 * re-exports from, which triples the CPU time of `roost run`.
 */
export const withoutBareImports = rewriting('without bare imports', (code) =>
  code.replaceAll(/^import "\.\/.+\n/gm, ''),
)

/**
 * Replaces imports of built-in modules with `getBuiltinModule`. An import evaluates every lazy export, which for
 * `node:http` loads undici, and the script of `asCachedScript` cannot have imports.
 */
export const directBuiltIns = rewriting('direct built-ins', (code) =>
  code.replaceAll(
    /^import (?:([\w$]+),? )?(?:(\{.+\}) )?from ("node:.+");$/gm,
    (_line, whole?: string, some?: string, id?: string) =>
      [whole, some?.replaceAll(' as ', ': ')]
        .flatMap((names) => (names ? `const ${names} = globalThis.process.getBuiltinModule(${id});` : []))
        .join('\n'),
  ),
)

/** Escapes non-ASCII characters, as `asCachedScript` requires. A single one also doubles the memory of a file's source. */
export const inAscii = rewriting('in ASCII', (code) =>
  code.replaceAll(/[\u0080-\uffff]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`),
)

/**
 * Turns the command chunk into a script that can use a V8 code cache, plus a small module that runs it and has the same
 * exports. A daemon skips the cache, because its different V8 flags would invalidate it.
 */
export const asCachedScript: Plugin = {
  name: 'as a cached script',
  async generateBundle(_options, bundle) {
    const command = chunkNamed(bundle, 'command')
    const names = namesIn(command.code)
    const body = withoutFacades(command, bundle)
      .replace(EXPORTS, '')
      .replaceAll(/\bimport\((?="\.\/|pathToFileURL)/g, 'importModule(')
      .replaceAll('import.meta.url', 'moduleUrl')
    const unfit =
      /^import .*|\bimport[(.]/m.exec(body)?.[0] ?? names.find(([name]) => body.includes(`\nlet ${name}`))?.[0]
    if (unfit !== undefined) throw new Error(`the command chunk runs as a script and cannot use \`${unfit}\``)
    const values = names.map(([local]) => local)
    const source = `(function (importModule, moduleUrl) { 'use strict'; ${body}\nreturn [${values.join(', ')}];\n})`
    const fileName = `command-${hash('sha256', source).slice(0, 16)}.script`
    this.emitFile({ type: 'asset', fileName, source })
    const { output } = await build({
      platform: 'node',
      plugins: [directBuiltIns],
      output: { comments: false },
      input: 'scripts/build/cached-script.ts',
      write: false,
    })
    const variables = names.map(([, exported], index) => [`value${index}`, exported])
    command.code = `${output[0].code.replace(EXPORTS, '')}
const run = runCached(join(import.meta.dirname, "${fileName}"), process.argv.includes("up") ? undefined : (process.argv[2] ?? ""));
const [${variables.map(([local]) => local).join(', ')}] = run((id) => import(id), import.meta.url);
export { ${variables.map((both) => both.join(' as ')).join(', ')} };
`
  },
}

/**
 * Returns a chunk's code without the lazy imports that lead back to the chunk itself. The bundler gives each of them a
 * file of re-exports, and `roost run` would load eleven of those.
 */
function withoutFacades({ code, fileName }: OutputChunk, bundle: OutputBundle): string {
  const locals = new Map(namesIn(code).map(([local, exported]) => [exported, local]))
  // These are at the top level, where no local name hides an export.
  const getters: string[] = []
  const inlined = code.replaceAll(/\bimport\("\.\/([^"]+)"\)/g, (call, target: string) => {
    const file = bundle[target]
    const facade = file?.type === 'chunk' ? file.code.trim() : ''
    if (!/^export \{[^}]+\} from "[^"]+";$/.test(facade) || !facade.endsWith(`"./${fileName}";`)) return call
    const members = namesIn(facade).map(([inner, outer]) => `${outer}: ${locals.get(inner)}`)
    const getter = `facade$${getters.length}`
    getters.push(`function ${getter}() { return { ${members.join(', ')} } }`)
    return `Promise.resolve().then(${getter})`
  })
  return [inlined, ...getters].join('\n')
}

function chunkNamed(bundle: OutputBundle, wanted: string): OutputChunk {
  return Object.values(bundle).find((file): file is OutputChunk => file.type === 'chunk' && file.name === wanted)!
}

/** Returns a chunk's exports as pairs of local and exported name. */
function namesIn(code: string): [string, string][] {
  const [, names] = EXPORTS.exec(code)!
  return names!.split(', ').map((both) => {
    const [before, after = before] = both.split(' as ')
    return [before!, after!]
  })
}

export function rewriting(name: string, rewrite: (code: string) => string): Plugin {
  return {
    name,
    generateBundle(_options, files) {
      for (const file of Object.values(files)) if (file.type === 'chunk') file.code = rewrite(file.code)
    },
  }
}
