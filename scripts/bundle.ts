// Makes what is published: our own modules joined into few files, without what none of them uses (decision 32). Packages stay what they are.
import { build, type Plugin } from 'rolldown'

/** A door that is loaded late would import, for nothing, each file in which something behind it has landed: the whole daemon for a key. */
const withoutBareImports: Plugin = {
  name: 'without bare imports',
  generateBundle(_options, files) {
    for (const file of Object.values(files))
      if (file.type === 'chunk') file.code = file.code.replaceAll(/^import "\.\/.+\n/gm, '')
  },
}

await build({
  input: { roost: 'roost.ts', client: 'client.ts', contract: 'overlay/contract/index.ts' },
  platform: 'node',
  external: (id, importer) => importer !== undefined && /^[^./]/.test(id),
  // No module of ours does anything by being imported: so a door brings along only what is taken from it.
  treeshake: { moduleSideEffects: (id) => id === 'reflect-metadata' },
  plugins: [withoutBareImports],
  // A process keeps the text of all that it has loaded.
  output: { dir: 'dist', comments: false },
})
