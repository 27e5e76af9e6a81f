export { warnOfMovedBuilds } from './moved-builds.ts'
export { assignFolderPath, rejoinFolderPath, releaseFolderPath, submitDirectoryOf } from './stable-path.ts'
