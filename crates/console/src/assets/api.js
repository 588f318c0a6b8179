// Calls the admin API, which alone decides what the user may see and do.

import { queryString } from "./location.js";

/**
 * A value of the admin API. Its schema is in `/admin/v1/openapi.json`.
 * @typedef {any} Json
 */

/**
 * `key` is set only while there is no quorum to store a login. Neither key survives a reload.
 * @type {{caller: Json, key: string, clientKey: string}}
 */
export const session = { caller: null, key: "", clientKey: "" };

export class ApiError extends Error {
  /** @param {number} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

/** @type {(error: unknown, ...statuses: number[]) => boolean} */
export const hasStatus = (error, ...statuses) => error instanceof ApiError && statuses.includes(error.status);

/** @type {(permission: string) => boolean} */
export const can = (permission) => session.caller.permissions.includes(permission);

/**
 * Builds a path in which every value is one segment.
 * @type {(parts: TemplateStringsArray, ...values: (string | number)[]) => string}
 */
export const path = (parts, ...values) => String.raw(parts, ...values.map(encodeURIComponent));

/** @type {(method: string, path: string, body?: Json, reason?: string) => Promise<Json>} */
export async function call(method, path, body, reason = "") {
  const headers = Object.entries({
    "content-type": "application/json",
    authorization: session.key && `Bearer ${session.key}`,
    "x-quorate-csrf": session.caller?.csrf_token,
    "x-quorate-role": sessionStorage.getItem("role"),
    // A header holds bytes, which the API reads as UTF-8.
    "x-quorate-reason": String.fromCharCode(...new TextEncoder().encode(reason)),
  }).filter(([, value]) => value);
  const response = await fetch(`../admin/v1${path}`, { method, headers, body: JSON.stringify(body) }).catch(() => {
    throw new ApiError(0, "This node does not respond. Every other node serves the console too.");
  });
  const isJson = response.headers.get("content-type")?.includes("json");
  const result = await (isJson ? response.json() : response.blob());
  if (response.ok) return result;
  throw new ApiError(response.status, result.error?.message ?? `The server responded with ${response.status}.`);
}

/**
 * Reads. Without a quorum it reads this node's own copy, which a banner points out.
 * @type {(path: string, query?: import("./location.js").Query) => Promise<Json>}
 */
export const get = (path, query = {}) =>
  call("GET", path + queryString({ ...query, consistency: !session.caller.has_quorum && "local" }));

/** @type {(path: string, query?: import("./location.js").Query) => Promise<Json[]>} */
export const items = async (path, query) => (await get(path, query)).items;

/**
 * Returns the first names of a list, as suggestions.
 * @type {(path: string) => Promise<string[]>}
 */
export const names = async (path) => (await items(path, { limit: 100 })).map((item) => item.name);
