/** The uploads of this tab. They are kept outside React, so that they continue while the user moves between pages. */

import type { S3Client } from '@aws-sdk/client-s3';
import { Semaphore } from '../../../engine/semaphore.ts';
import { messageOf } from '../../../text/message-of.ts';
import { CONCURRENT_REQUESTS, type FileUpload, UncertainOutcome, uploadFile } from './transfers.ts';

const BUSY_RENDER_MS = 250;

/** `exists`: the key is taken, and the user has not agreed to replace its object. */
export type UploadState = 'waiting' | 'running' | 'done' | 'failed' | 'exists' | 'cancelled';

export type Upload = {
  readonly id: number;
  readonly s3: S3Client;
  request: FileUpload;
  state: UploadState;
  sentBytes: number;
  problem: string;
  controller: AbortController;
};

export const isActive = ({ state }: Upload): boolean => state === 'waiting' || state === 'running';

class UploadQueue {
  #uploads: Upload[] = [];
  #snapshot: readonly Readonly<Upload>[] = [];
  readonly #waiting = new Set<Upload>();
  readonly #listeners = new Set<() => void>();
  /** Bounds the requests of all files together, and so the parts in memory. */
  readonly #requests = new Semaphore(CONCURRENT_REQUESTS);
  #nextId = 0;
  #runningFiles = 0;
  #isRenderDue = false;

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  readonly snapshot = (): readonly Upload[] => this.#snapshot;

  get isBusy(): boolean {
    return this.#runningFiles > 0;
  }

  add(s3: S3Client, requests: readonly FileUpload[]): void {
    if (!this.isBusy) this.#uploads = this.#uploads.filter(({ state }) => state !== 'done');
    for (const request of requests) {
      const upload: Upload = {
        id: this.#nextId++,
        s3,
        request,
        state: 'waiting',
        sentBytes: 0,
        problem: '',
        controller: new AbortController(),
      };
      this.#uploads.push(upload);
      this.#waiting.add(upload);
    }
    this.#advance();
  }

  cancel(uploads: readonly Upload[]): void {
    for (const upload of uploads.filter(isActive)) {
      upload.controller.abort();
      if (this.#waiting.delete(upload)) upload.state = 'cancelled';
    }
    this.#advance();
  }

  /** Retrying an upload in the state `exists` replaces the object. */
  retry(uploads: readonly Upload[]): void {
    for (const upload of uploads.filter((one) => !isActive(one) && one.state !== 'done')) {
      if (upload.state === 'exists') upload.request = { ...upload.request, mayReplace: true };
      Object.assign(upload, { state: 'waiting', sentBytes: 0, problem: '', controller: new AbortController() });
      this.#waiting.add(upload);
    }
    this.#advance();
  }

  /** Cancels and forgets all uploads. */
  clear(): void {
    this.#snapshot = [];
    this.cancel(this.#uploads.splice(0));
  }

  #advance(): void {
    for (const upload of this.#waiting) {
      if (this.#runningFiles >= CONCURRENT_REQUESTS) break;
      this.#waiting.delete(upload);
      void this.#run(upload);
    }
    this.#render();
  }

  async #run(upload: Upload): Promise<void> {
    const { signal } = upload.controller;
    const onSent = (bytes: number): void => {
      upload.sentBytes += bytes;
      this.#render();
    };
    upload.state = 'running';
    this.#runningFiles += 1;
    try {
      await uploadFile(upload.s3, upload.request, { signal, onSent, inTurn: (request) => this.#requests.run(request) });
      upload.state = 'done';
    } catch (error) {
      const isTaken = error instanceof Error && error.name === 'PreconditionFailed';
      Object.assign(upload, {
        state: signal.aborted ? 'cancelled' : isTaken ? 'exists' : 'failed',
        sentBytes: 0,
        problem: signal.aborted && !(error instanceof UncertainOutcome) ? '' : messageOf(error),
      });
    }
    this.#runningFiles -= 1;
    this.#advance();
  }

  /** With many small files, rendering on every frame would take the CPU from the uploads. */
  #render(): void {
    if (this.#isRenderDue) return;
    this.#isRenderDue = true;
    setTimeout(
      () => {
        this.#isRenderDue = false;
        this.#snapshot = [...this.#uploads];
        for (const listener of this.#listeners) listener();
      },
      this.isBusy ? BUSY_RENDER_MS : 0,
    );
  }
}

export const uploadQueue = new UploadQueue();
