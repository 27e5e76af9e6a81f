export { expandInputs } from '../../data/folders/scan/index.ts'
export { previewFolder, sendFolder } from './send-folder.ts'
export type { FolderContext } from './folder-job.ts'
export { checkoutOf } from './git-commit.ts'
