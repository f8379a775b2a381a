-- Keeps a member whose agent responds, although Docker's DNS has lost its name. HAProxy releases the server slot of such
-- a member. Its address then moves to a slot named kept, until the name returns or the agent is unresponsive for long.
local step_ms, unresponsive_ms = 1000, 120000
-- A member that has stopped was unresponsive for most of the two minutes for which HAProxy held its slot.
local recent_ms = 30000

-- Returns for how long a slot's agent has not responded.
local function silence_of(stats, before_ms)
    local responds = (stats.check_status or ""):find("L7")
    return responds and 0 or (before_ms or 0) + step_ms
end

core.register_task(function()
    local was_in_dns = {}  -- the silence of each address in DNS, at the previous step
    local kept = {}  -- by slot: the address and its silence
    while true do
        local in_dns, is_kept, free = {}, {}, {}
        for name, server in pairs(slots) do
            local address = name:sub(1, 6) == "member" and server:get_addr():match("^([%d.]+):")
            local stats = address and server:get_stats()
            if stats and stats.status:sub(1, 5) ~= "MAINT" then
                in_dns[address] = silence_of(stats, was_in_dns[address])
            end
        end
        for name, server in pairs(slots) do
            local slot = kept[name]
            if slot then
                slot.silence_ms = silence_of(server:get_stats(), slot.silence_ms)
                if in_dns[slot.address] or slot.silence_ms >= unresponsive_ms then
                    server:set_maint()
                    kept[name] = nil
                else
                    is_kept[slot.address] = true
                end
            elseif name:sub(1, 4) == "kept" and server:get_cur_sess() == 0 then
                table.insert(free, name)
            end
        end
        for address, silence_ms in pairs(was_in_dns) do
            local is_lost = silence_ms < recent_ms and not in_dns[address] and not is_kept[address]
            local name = is_lost and table.remove(free)
            if name then
                core.Warning("keeping " .. address .. ", which responds although it has left DNS")
                slots[name]:set_addr(address)
                slots[name]:set_ready()
                kept[name] = { address = address, silence_ms = silence_ms }
            end
        end
        was_in_dns = in_dns
        core.msleep(step_ms)
    end
end)
