/*
 * Canonical's C library `raft` as a program that wavetank can test, without snapshots and changes of members:
 *
 *     gcc -std=gnu11 c-raft.c -lraft -ljansson -o c-raft
 *
 * The library leaves disk, network and clock to its user. wavetank has them, and this program passes on what the
 * library wants done. The first entry in the log of the library lists the voters. wavetank does not know this entry, so
 * its indexes are lower by one. So are its terms, unless there is only one voter, which leads in the first term.
 */
#include <jansson.h>
#include <limits.h>
#include <raft.h>
#include <string.h>

enum { MAX_SERVERS = 1 << 20, MAX_WRITES = 1 << 10, MAX_SENDS = 1 << 10 };

struct server {
    struct raft raft;
    struct raft_io io;
    struct raft_fsm state_machine;
    raft_io_tick_cb tick;
    raft_io_recv_cb receive;
    raft_time now; /* in ticks */
    unsigned long long random;
    json_t *start, *log, *sent;
    bool has_changed; /* the log, since the last answer. If so, the first `kept` entries are the same. */
    size_t kept;
    /* Each answer that asks for a write is numbered. When that write ends, so do those requests of the library. */
    struct write { struct raft_io_append *request; raft_io_append_cb done; size_t answer; } writes[MAX_WRITES];
    size_t n_writes, n_ended, n_answers, n_durable;
    raft_term told_term, stored_term; /* in the last answer, and as the library has asked to store it */
    raft_id told_vote, stored_vote;
    size_t n_applied;   /* entries, up to the last command that was applied */
    const char *broken; /* how the library has broken its contract, if it has */
};

static raft_term first_term; /* what wavetank calls term 0, in the cluster of the present server */

static json_int_t number(json_t *object, const char *name) { return json_integer_value(json_object_get(object, name)); }
static raft_term term_in(json_t *object) { return (raft_term)number(object, "term") + first_term; }
static json_int_t shown(raft_term term) { return (json_int_t)(term - first_term); }
static json_t *id_or_null(raft_id id) { return id == 0 ? json_null() : json_integer((json_int_t)id); }
static struct server *of(struct raft_io *io) { return io->impl; }

static char *address(raft_id id)
{
    static char text[21];
    snprintf(text, sizeof text, "%llu", id);
    return text;
}

/* ---- Entries ---- */

static json_t *to_json(const struct raft_entry *entry)
{
    json_t *command = entry->type == RAFT_COMMAND ? json_stringn(entry->buf.base, entry->buf.len) : json_null();
    return json_pack("{s:I s:o}", "term", shown(entry->term), "command", command);
}

static struct raft_entry from_json(json_t *logged)
{
    const char *command = json_string_value(json_object_get(logged, "command"));
    struct raft_entry entry = {.term = term_in(logged), .type = RAFT_BARRIER, .buf = {.len = 8}};
    if (command != NULL) entry.type = RAFT_COMMAND, entry.buf.len = strlen(command);
    entry.batch = entry.buf.base = raft_calloc(1, entry.buf.len);
    if (command != NULL) memcpy(entry.buf.base, command, entry.buf.len);
    return entry;
}

/* ---- What the library leaves to its user ---- */

static raft_time now(struct raft_io *io) { return of(io)->now; }
static int init(struct raft_io *io, raft_id id, const char *address) { (void)io, (void)id, (void)address; return 0; }
static int set_vote(struct raft_io *io, raft_id vote) { of(io)->stored_vote = vote; return 0; }
static int set_term(struct raft_io *io, raft_term term) { of(io)->stored_term = term; return set_vote(io, 0); }

static int choose(struct raft_io *io, int min, int max)
{
    of(io)->random = of(io)->random * 6364136223846793005ULL + 1442695040888963407ULL;
    return min + (int)((of(io)->random >> 33) % (unsigned long long)(max - min));
}

static int begin(struct raft_io *io, unsigned tick_ms, raft_io_tick_cb tick, raft_io_recv_cb receive)
{
    (void)tick_ms;
    of(io)->tick = tick;
    of(io)->receive = receive;
    return 0;
}

static int load(struct raft_io *io, raft_term *term, raft_id *vote, struct raft_snapshot **snapshot,
                raft_index *first_index, struct raft_entry **entries, size_t *n_entries)
{
    json_t *start = of(io)->start, *each;
    struct raft_configuration voters;
    size_t i;
    *term = term_in(start);
    if (*term == 0) *term = 1;
    *vote = (raft_id)number(start, "vote");
    of(io)->stored_term = *term;
    of(io)->stored_vote = *vote;
    *snapshot = NULL;
    *first_index = 1;
    *n_entries = 1 + json_array_size(of(io)->log);
    *entries = raft_calloc(*n_entries, sizeof **entries);
    raft_configuration_init(&voters);
    json_array_foreach(json_object_get(start, "voters"), i, each) {
        raft_id id = (raft_id)json_integer_value(each);
        raft_configuration_add(&voters, id, address(id), RAFT_VOTER);
    }
    **entries = (struct raft_entry){.term = 1, .type = RAFT_CHANGE};
    raft_configuration_encode(&voters, &(*entries)->buf);
    (*entries)->batch = (*entries)->buf.base;
    json_array_foreach(of(io)->log, i, each) (*entries)[i + 1] = from_json(each);
    return 0;
}

static int truncate_log(struct raft_io *io, raft_index index)
{
    json_t *log = of(io)->log;
    if (json_array_size(log) <= index - 2) of(io)->broken = "the library truncates outside its log";
    while (index - 2 < json_array_size(log)) json_array_remove(log, json_array_size(log) - 1);
    if (json_array_size(log) < of(io)->kept) of(io)->kept = json_array_size(log);
    of(io)->has_changed = true;
    return 0;
}

static int append(struct raft_io *io, struct raft_io_append *request, const struct raft_entry *entries, unsigned n,
                  raft_io_append_cb done)
{
    struct server *server = of(io);
    for (unsigned i = 0; i < n; i++) json_array_append_new(server->log, to_json(&entries[i]));
    server->has_changed = true;
    server->writes[server->n_writes++ % MAX_WRITES] = (struct write){request, done, server->n_answers + 1};
    return 0;
}

static int apply(struct raft_fsm *state_machine, const struct raft_buffer *command, void **result)
{
    struct server *server = state_machine->data;
    json_t *logged, *given = json_stringn(command->base, command->len);
    do logged = json_object_get(json_array_get(server->log, server->n_applied++), "command");
    while (json_is_null(logged));
    if (!json_equal(logged, given)) server->broken = "the library applies a command that is not next in its log";
    json_decref(given);
    *result = NULL;
    return 0;
}

/* ---- Messages ---- */

/* The library keeps what a message points to until `done` is called, which must not happen inside `send`. */
static struct sending { struct raft_io_send *request; raft_io_send_cb done; } sends[MAX_SENDS];
static size_t n_sends;

static void finish_sends(void)
{
    for (size_t i = 0; i < n_sends; i++)
        if (sends[i].done != NULL) sends[i].done(sends[i].request, 0);
    n_sends = 0;
}

static int send(struct raft_io *io, struct raft_io_send *request, const struct raft_message *message,
                raft_io_send_cb done)
{
    json_t *fields = NULL, *entries;
    if (n_sends == MAX_SENDS) return RAFT_NOCONNECTION;
    sends[n_sends++] = (struct sending){request, done};
    if (message->type == RAFT_IO_REQUEST_VOTE) {
        const struct raft_request_vote *vote = &message->request_vote;
        fields = json_pack("{s:s s:I s:o s:I s:I s:b}", "type", vote->pre_vote ? "RequestPreVote" : "RequestVote", "term",
                           shown(vote->term), "votes_for", id_or_null(vote->pre_vote ? 0 : vote->candidate_id),
                           "last_index", vote->last_log_index, "last_term", vote->last_log_term, "disrupt",
                           vote->disrupt_leader);
    } else if (message->type == RAFT_IO_REQUEST_VOTE_RESULT) {
        const struct raft_request_vote_result *result = &message->request_vote_result;
        if (result->pre_vote == raft_tribool_true)
            fields = json_pack("{s:s s:I}", "type", result->vote_granted ? "RequestPreVoteReply" : "PreVoteRefusedReply",
                               "term", shown(result->term));
        else
            fields = json_pack("{s:s s:I s:o}", "type", "RequestVoteReply", "term", shown(result->term), "votes_for",
                               id_or_null(result->vote_granted ? message->server_id : 0));
    } else if (message->type == RAFT_IO_APPEND_ENTRIES) {
        const struct raft_append_entries *append = &message->append_entries;
        entries = json_array();
        for (unsigned i = 0; i < append->n_entries; i++) json_array_append_new(entries, to_json(&append->entries[i]));
        fields = json_pack("{s:s s:I s:I s:I s:I s:o}", "type", "AppendEntries", "term", shown(append->term),
                           "prev_index", append->prev_log_index, "prev_term", append->prev_log_term, "commit",
                           append->leader_commit, "entries", entries);
    } else if (message->type == RAFT_IO_APPEND_ENTRIES_RESULT) {
        const struct raft_append_entries_result *result = &message->append_entries_result;
        fields = json_pack("{s:s s:I s:I s:I}", "type", "AppendEntriesReply", "term", shown(result->term), "rejected",
                           result->rejected, "last_index", result->last_log_index);
        /* The library takes this index for the last one that is the same in both logs. */
        if (result->rejected == 0)
            json_object_set_new(fields, "holds", json_integer((json_int_t)result->last_log_index - 1));
    } else if (message->type == RAFT_IO_TIMEOUT_NOW) {
        const struct raft_timeout_now *order = &message->timeout_now;
        fields = json_pack("{s:s s:I s:I s:I}", "type", "TimeoutNow", "term", shown(order->term), "last_index",
                           order->last_log_index, "last_term", order->last_log_term);
    }
    json_array_append_new(of(io)->sent, json_pack("{s:I s:b s:o}", "to", message->server_id, "early",
                                                  message->type == RAFT_IO_APPEND_ENTRIES, "message", fields));
    return 0;
}

static void receive(struct server *server, raft_id from, json_t *fields)
{
    struct raft_message message = {.server_id = from, .server_address = address(from)};
    const char *type = json_string_value(json_object_get(fields, "type"));
    raft_term term = term_in(fields), last_term = (raft_term)number(fields, "last_term");
    raft_index last_index = (raft_index)number(fields, "last_index");
    json_t *entries = json_object_get(fields, "entries"), *each;
    size_t i;
    bool asks_pre_vote = strcmp(type, "RequestPreVote") == 0, grants_pre_vote = strcmp(type, "RequestPreVoteReply") == 0;
    if (strcmp(type, "RequestVote") == 0 || asks_pre_vote) {
        message.type = RAFT_IO_REQUEST_VOTE;
        message.request_vote = (struct raft_request_vote){.term = term, .candidate_id = from,
            .last_log_index = last_index, .last_log_term = last_term, .pre_vote = asks_pre_vote,
            .disrupt_leader = json_is_true(json_object_get(fields, "disrupt"))};
    } else if (strcmp(type, "RequestVoteReply") == 0) {
        message.type = RAFT_IO_REQUEST_VOTE_RESULT;
        message.request_vote_result = (struct raft_request_vote_result){.term = term,
            .vote_granted = json_is_integer(json_object_get(fields, "votes_for")), .pre_vote = raft_tribool_false};
    } else if (strcmp(type, "PreVoteRefusedReply") == 0 || grants_pre_vote) {
        message.type = RAFT_IO_REQUEST_VOTE_RESULT;
        message.request_vote_result = (struct raft_request_vote_result){.term = term, .vote_granted = grants_pre_vote,
            .pre_vote = raft_tribool_true};
    } else if (strcmp(type, "AppendEntries") == 0) {
        message.type = RAFT_IO_APPEND_ENTRIES;
        message.append_entries = (struct raft_append_entries){.term = term,
            .prev_log_index = (raft_index)number(fields, "prev_index"),
            .prev_log_term = (raft_term)number(fields, "prev_term"),
            .leader_commit = (raft_index)number(fields, "commit"), .n_entries = (unsigned)json_array_size(entries)};
        message.append_entries.entries = raft_calloc(json_array_size(entries) + 1, sizeof(struct raft_entry));
        json_array_foreach(entries, i, each) message.append_entries.entries[i] = from_json(each);
    } else if (strcmp(type, "AppendEntriesReply") == 0) {
        message.type = RAFT_IO_APPEND_ENTRIES_RESULT;
        message.append_entries_result = (struct raft_append_entries_result){.term = term,
            .rejected = (raft_index)number(fields, "rejected"), .last_log_index = last_index};
    } else {
        message.type = RAFT_IO_TIMEOUT_NOW;
        message.timeout_now = (struct raft_timeout_now){term, last_index, last_term};
    }
    server->receive(&server->io, &message);
}

/* ---- What wavetank asks ---- */

static struct server *create(json_t *start)
{
    struct server *server = calloc(1, sizeof *server);
    raft_id id = (raft_id)number(start, "id");
    server->start = json_incref(start);
    server->now = 1 << 20; /* The library takes 0 for a time long ago. */
    server->log = json_incref(json_object_get(start, "log"));
    server->kept = json_array_size(server->log);
    server->random = (unsigned long long)number(start, "seed");
    server->told_term = term_in(start);
    server->told_vote = (raft_id)number(start, "vote");
    server->io = (struct raft_io){.version = 1, .impl = server, .init = init, .start = begin, .load = load,
        .set_term = set_term, .set_vote = set_vote, .append = append, .truncate = truncate_log, .send = send,
        .time = now, .random = choose};
    server->state_machine = (struct raft_fsm){.version = 1, .data = server, .apply = apply};
    raft_init(&server->raft, &server->io, &server->state_machine, id, address(id));
    server->raft.election_timeout = (unsigned)number(start, "election_ticks");
    server->raft.heartbeat_timeout = (unsigned)number(start, "heartbeat_ticks");
    raft_set_snapshot_threshold(&server->raft, UINT_MAX);
    raft_set_pre_vote(&server->raft, json_is_true(json_object_get(json_object_get(start, "limits"), "pre_vote")));
    return server;
}

static void pass_time(struct server *server, raft_time ticks)
{
    server->now += ticks;
    server->tick(&server->io);
}

/* The library has no function for this. A follower campaigns if its leader says so, or if it does not hear from one. */
static int campaign(struct server *server)
{
    raft_id leader;
    const char *address;
    size_t n = json_array_size(server->log);
    raft_leader(&server->raft, &leader, &address);
    if (raft_state(&server->raft) == RAFT_LEADER) return RAFT_CANTCHANGE;
    if (leader == 0) return pass_time(server, 2 * server->raft.election_timeout), 0;
    receive(server, leader, json_pack("{s:s s:I s:I s:I}", "type", "TimeoutNow", "term",
        shown(server->raft.current_term), "last_index", n + 1, "last_term",
        n == 0 ? 1 : term_in(json_array_get(server->log, n - 1))));
    return 0;
}

static int propose(struct server *server, const char *command)
{
    struct raft_buffer buffer = {raft_malloc(strlen(command)), strlen(command)};
    memcpy(buffer.base, command, buffer.len);
    return raft_apply(&server->raft, raft_calloc(1, sizeof(struct raft_apply)), &buffer, 1, NULL);
}

static void finish_write(struct server *server)
{
    server->n_durable++;
    while (server->n_ended < server->n_writes) {
        struct write write = server->writes[server->n_ended % MAX_WRITES];
        if (server->n_durable < write.answer) return;
        server->n_ended++;
        write.done(write.request, 0);
    }
}

/* Does what an event calls for. If the library refuses, returns its reason. */
static int handle(struct server *server, json_t *event)
{
    json_t *content;
    if ((content = json_object_get(event, "ticks"))) pass_time(server, (raft_time)json_integer_value(content));
    if ((content = json_object_get(event, "receive")))
        receive(server, (raft_id)number(content, "from"), json_object_get(content, "message"));
    if (json_object_get(event, "durable")) finish_write(server);
    if (json_object_get(event, "campaign")) return campaign(server);
    if ((content = json_object_get(event, "propose"))) return propose(server, json_string_value(content));
    if ((content = json_object_get(event, "transfer")))
        return raft_transfer(&server->raft, raft_calloc(1, sizeof(struct raft_transfer)),
                             (raft_id)json_integer_value(content), NULL);
    return 0;
}

static void answer(struct server *server, int refusal)
{
    static const char *const ROLES[] = {"follower", "follower", "candidate", "leader"};
    struct raft *raft = &server->raft;
    size_t n = json_array_size(server->log);
    raft_id leader;
    const char *address;
    raft_leader(raft, &leader, &address);
    bool is_pre_candidate = raft_state(raft) == RAFT_CANDIDATE && raft->candidate_state.in_pre_vote;
    json_t *answer = json_pack("{s:[s] s:s s:I s:o s:o s:I s:o}", "supports", "limits", "role",
        is_pre_candidate ? "pre-candidate" : ROLES[raft_state(raft)], "term",
        shown(raft->current_term), "vote", id_or_null(raft->voted_for), "leader", id_or_null(leader), "commit",
        raft->commit_index == 0 ? 0 : raft->commit_index - 1, "send", server->sent);
    if (refusal != 0) json_object_set_new(answer, "refuse", json_string(raft_strerror(refusal)));
    /* wavetank stores the term and vote of the answer, which would hide that the library has not stored them. */
    if (server->stored_term != raft->current_term || server->stored_vote != raft->voted_for)
        server->broken = "the library has a term or vote that it has not stored";
    if (server->broken != NULL)
        json_object_set_new(answer, "fail", json_pack("{s:s s:s s:s}", "check", "Contract", "message", server->broken,
            "invariant", "The library uses its storage and state machine as raft.h describes."));
    if (server->has_changed) {
        json_t *entries = json_array();
        for (size_t i = server->kept; i < n; i++) json_array_append(entries, json_array_get(server->log, i));
        json_object_set_new(answer, "log", json_pack("{s:I s:o}", "after", server->kept, "entries", entries));
    }
    if (server->has_changed || server->told_term != raft->current_term || server->told_vote != raft->voted_for)
        server->n_answers++;
    server->has_changed = false;
    server->kept = n;
    server->told_term = raft->current_term;
    server->told_vote = raft->voted_for;
    json_dumpf(answer, stdout, JSON_COMPACT);
    putchar('\n');
    fflush(stdout);
    json_decref(answer);
}

int main(void)
{
    static struct server *servers[MAX_SERVERS];
    char *line = NULL;
    size_t size = 0;
    while (getline(&line, &size, stdin) > 0) {
        json_t *event = json_loads(line, 0, NULL), *settings = json_object_get(event, "start");
        struct server **server = &servers[number(event, "server")];
        int refusal = 0;
        if (json_object_get(event, "stop")) continue;
        first_term = json_array_size(json_object_get(settings ? settings : (*server)->start, "voters")) == 1 ? 0 : 1;
        if (settings != NULL) *server = create(settings);
        (*server)->sent = json_array();
        if (settings != NULL) raft_start(&(*server)->raft);
        else refusal = handle(*server, event);
        finish_sends();
        answer(*server, refusal);
        json_decref(event);
    }
}
