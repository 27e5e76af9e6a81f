export { FolderService } from './folder-service.ts'
