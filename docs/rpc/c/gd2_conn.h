/* One connection to a daemon. The handshake, calls and serving all block until a deadline. Written by docs.rpc.codegen: do not edit.
 *
 * Use a connection from only one thread. The data that a caller or handler receives points into the connection's buffers, and is
 * valid until the next call on the connection.
 */
#ifndef GD2_CONN_H
#define GD2_CONN_H

#include "gd2_messages.h"

enum gd2_status {
	GD2_OK = 0,
	GD2_TIMEOUT,  /* No answer arrived in time. The request may have run. */
	GD2_CLOSED,   /* The connection was closed. The request may have run. */
	GD2_UNSOUND,  /* The other end sent an invalid frame or message. */
	GD2_DENIED,   /* The handshake was refused. `code` says why. */
	GD2_ANSWERED, /* The other peer answered with the error in `code` and `message`. */
	GD2_TOO_LONG, /* An outgoing message exceeds its limits. Nothing was sent. */
	GD2_SYSTEM,   /* A system call failed, for example because memory ran out or nothing listens. */
};

struct gd2_error {
	char code[257];
	char message[1024];
};

/* This program's identity. In pool mode, `key` is the pool key. In join mode, it is the other peer's join secret, or empty. */
struct gd2_self {
	int mode; /* GD2_MODE_POOL, GD2_MODE_JOIN */
	const char *peer_id;
	const char *pool_id;
	const char *software;
	const char *address; /* host:port where we listen, or "" */
	const uint8_t *key;
	size_t key_bytes;
	int dead_after_ms; /* The silence that closes the connection, or 0 for the default. A ping is sent after part of it. */
};

struct gd2_handlers;

struct gd2_conn {
	int fd;
	int mode;
	size_t frame_bytes_max;
	char peer_id[1024]; /* The other end's ids. */
	char pool_id[1024];
	int64_t heard_ms;
	int dead_after_ms, keepalive_ms;
	bool pinged;
	uint64_t last_call;
	uint8_t *in;
	size_t in_bytes, in_taken;
	uint8_t *out;
	union gd2_any_message *asked, *answered; /* The handlers' request and reply. */
	const struct gd2_handlers *handlers;     /* Serves the calls that arrive while we wait for a reply. May be NULL. */
	void *user;
};

int64_t gd2_now_ms(void); /* A monotonic clock. */

/* Both store a connection in *conn, or NULL on failure. Free it with gd2_close. gd2_accept takes over the connected socket `fd`. */
enum gd2_status gd2_dial(struct gd2_conn **conn, const char *host, const char *port, const struct gd2_self *self, int timeout_ms,
                         struct gd2_error *error);
enum gd2_status gd2_accept(struct gd2_conn **conn, int fd, const struct gd2_self *self, int timeout_ms, struct gd2_error *error);
void gd2_close(struct gd2_conn *conn);

/* The stubs in gd2_stubs.h call these functions. */
enum gd2_status gd2_call(struct gd2_conn *conn, uint32_t method, int deadline_ms, gd2_writer write, void *request, gd2_reader read,
                         void *reply, struct gd2_error *error);
enum gd2_status gd2_notify(struct gd2_conn *conn, uint32_t method, int timeout_ms, gd2_writer write, void *message,
                           struct gd2_error *error);

/* Wait for one frame and pass a call or notification to its handler. Return GD2_TIMEOUT if none arrives. */
enum gd2_status gd2_serve_one(struct gd2_conn *conn, const struct gd2_handlers *handlers, void *user, int timeout_ms,
                              struct gd2_error *error);

/* gd2_stubs.c sends the outcome of a call with these functions. */
enum gd2_status gd2_send_reply(struct gd2_conn *conn, uint64_t call_id, gd2_writer write, void *reply, struct gd2_error *error);
enum gd2_status gd2_send_error(struct gd2_conn *conn, uint64_t call_id, const char *code, const char *message, struct gd2_error *error);

enum gd2_status gd2_say(struct gd2_error *error, enum gd2_status status, const char *code, const char *message);

#endif
