-- Holds a new client while no member is available, such as during a failover. HAProxy would reject it immediately, and
-- it would only reconnect. For the writer backend, it also holds the client while two members appear up, because one of
-- them has not been marked down yet. A MySQL client sends nothing before the server's greeting, so there is nothing to
-- read meanwhile.
local max_ms, step_ms = 10000, 20

core.register_action("hold", { "tcp-req" }, function(txn, backend, mode)
    local waited = 0
    while waited < max_ms do
        local usable = txn.f:nbsrv(backend)
        -- A newly resolved member is in DNS because it is healthy, so it can serve reads. It may not be the writer.
        if mode == "any" and usable > 0 or usable == 1 and any_healthy() then
            return
        end
        core.msleep(step_ms)
        waited = waited + step_ms
    end
end, 2)
